// The limits that containers, services and batch systems set: those of this process's control groups, version
// 1 and 2, and of all groups above them that can be seen. Docker, Kubernetes, Slurm and systemd all set them
// so.
//
// Any thread. Where the groups lie is looked up once, their files are read each time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

class ControlGroups {
 public:
  explicit ControlGroups(const std::string& root = "");  // what stands for "/", for tests

  // How many CPUs' worth of time the tightest quota grants.
  std::optional<double> cpus() const;

  struct Memory {
    std::uint64_t limit = 0, used = 0;  // bytes; without the cache that is given back when it is needed
  };
  std::vector<Memory> memory() const;  // of each group that has a limit

  struct Group {
    bool unified = false;  // version 2
    std::string directory;
  };
  // This process's and all above it, in each hierarchy with that controller.
  static std::vector<Group> with(const std::string& controller, const std::string& root);

 private:
  std::vector<Group> cpu_, memory_;
};

}  // namespace troupe
