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
  ~JobDirectories();  // Removes the substitute for TMPDIR, if there is one.
  JobDirectories(const JobDirectories&) = delete;

  // Creates the directory in TMPDIR, or replaces it if the job cannot use it. Returns notes for the job's log
  // about these changes and about an unusable HOME. Call it once.
  std::vector<std::string> prepare(Launch& launch);

 private:
  std::optional<std::string> prepare_temporary_directory(Launch& launch);

  std::optional<Account> account_;
  std::string substitute_;
};

}  // namespace troupe::node_tasks
