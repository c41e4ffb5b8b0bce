// Checks the directories that a job's environment names. The functions may block on the file system.
//
// Owner: a supervisor. Thread: its only thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

class JobDirectories {
 public:
  JobDirectories() = default;
  ~JobDirectories();  // Removes the private TMPDIR of a task, if there is one.
  JobDirectories(const JobDirectories&) = delete;

  // Creates the directory in TMPDIR. If the job cannot use it, if TMPDIR is empty, or if a Slurm script has
  // none, the job gets the task's private directory. Returns notes for the job's log about these changes and
  // about an unusable HOME, or an error if the job would have no usable TMPDIR. Call it once.
  Result<std::vector<std::string>> prepare(Launch& launch);

 private:
  Result<void> use_private_directory(Launch& launch);

  std::optional<Account> account_;
  std::string private_directory_;
};

}  // namespace troupe::node_tasks
