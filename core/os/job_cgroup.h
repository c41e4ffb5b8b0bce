// Confines the processes of a job with cgroups. It requires root.
//
// With version 1, the job's groups are children of this process's own. For version 2, see cgroup_parent.h.
//
// Thread: one at a time. The groups outlive this object, and another process can open them by their name.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe {

class CgroupMemoryLimit;

struct CgroupLimits {
  double cpus = 0;           // The job's weight when the CPUs are contended.
  bool caps_cpus = false;    // The job gets at most `cpus`, or 1 for 0, even on an idle machine.
  std::uint64_t memory = 0;  // In bytes, or 0 for no limit.
  std::vector<dev_t> denied_devices = {};
};

class JobCgroup {
 public:
  // `root` stands for "/" in tests.
  explicit JobCgroup(const std::string& name, const std::string& root = "");

  // Returns those of "CPUs", "memory" and "GPUs" that this machine cannot confine.
  std::vector<std::string> unsupported() const;
  static bool can_deny_devices() { return !find_place("devices", "", "").directory.empty(); }
  // Creates the groups if necessary, and sets the limits that the machine supports. See also
  // CgroupMemoryLimit.
  Result<void> apply(const CgroupLimits& limits);
  std::vector<std::string> process_files() const;  // For SpawnOptions::cgroups.
  bool ran_out_of_memory() const;
  // Kills the remaining processes and deletes the groups. It waits for at most about 100 ms.
  void remove() const;

 private:
  struct Place {
    std::string directory;  // It is empty if the controller is unavailable.
    bool is_unified = false;
  };
  static Place find_place(const std::string& controller, const std::string& name, const std::string& root);
  std::vector<std::string> directories() const;
  Result<void> create() const;
  Result<void> limit_cpus(const CgroupLimits& limits) const;
  Result<void> limit_memory(std::uint64_t bytes);
  Result<void> limit_devices(const std::vector<dev_t>& denied);

  std::string root_;
  Place cpu_;
  Place memory_;
  Place devices_;
  std::shared_ptr<CgroupMemoryLimit> memory_limit_;
  std::vector<dev_t> denied_;
};

}  // namespace troupe
