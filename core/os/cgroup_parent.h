// The cgroup of version 2 below which the groups of jobs are created. It is the first of these:
//
//   1. The one that $TROUPE_CGROUP names. A service that is restarted while its jobs run needs one besides its own, because systemd cannot start
//      a process in a cgroup that passes controllers on.
//   2. This process's own, if systemd has delegated it or does not run.
//   3. The directory `troupe` of the hierarchy, where the limits of this process's unit do not apply.
//
// An agent and its children find the same one. Thread-safe.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "core/base/error.h"

namespace troupe {

class CgroupParent {
 public:
  // Returns nothing if there is no writable one. `root` stands for "/" in tests.
  static std::optional<CgroupParent> find(const std::string& root = "");

  const std::string& directory() const { return directory_; }
  bool offers(const std::string& controller) const;
  // Makes the controller available to the children. The cgroup's own processes first move to a child, as the
  // kernel requires.
  Result<void> enable(const std::string& controller) const;

 private:
  CgroupParent(std::string directory, std::string granted, bool is_named = false)
      : directory_(std::move(directory)), granted_(std::move(granted)), is_named_(is_named) {}

  std::string directory_;
  std::string granted_;  // The topmost cgroup that may be changed: `directory_` or its parent.
  bool is_named_;        // It must work, so that its absence fails a job instead of leaving it unconfined.
};

// Also creates the parents. Returns false with errno set.
bool create_group_directory(const std::filesystem::path& path);
Result<void> write_cgroup_file(const std::string& path, const std::string& value);

}  // namespace troupe
