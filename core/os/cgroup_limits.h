// Reads the limits of this process's cgroups, version 1 and 2, and of their visible ancestors. Docker,
// Kubernetes, Slurm and systemd all set their limits this way.
//
// Thread-safe. The cgroups are located once, and their files are read on each call.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

class ControlGroups {
 public:
  explicit ControlGroups(const std::string& root = "");  // `root` replaces "/" in tests.

  // Returns the tightest quota, in CPUs.
  std::optional<double> cpus() const;

  struct Memory {
    std::uint64_t limit = 0, used = 0;  // In bytes, without reclaimable cache.
  };
  std::vector<Memory> memory() const;  // Returns an entry for each cgroup that has a limit.

  struct Group {
    bool unified = false;  // version 2
    std::string directory;
  };
  // Returns this process's cgroup and its ancestors, in each hierarchy that has the controller.
  static std::vector<Group> with(const std::string& controller, const std::string& root);

 private:
  std::vector<Group> cpu_, memory_;
};

}  // namespace troupe
