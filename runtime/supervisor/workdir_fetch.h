// Copies an uploaded working directory into the task's directory. A child process does this, so that the
// supervisor can stop it at any time.
//
// Owner: TaskSupervisor, which also reaps the child. Thread: the supervisor's only thread.
#pragma once

#include <sys/types.h>

#include <string>

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

class WorkdirFetch {
 public:
  Result<void> start(const Launch& launch);
  pid_t pid() const { return pid_; }  // It is 0 unless the child is running.
  // Call it when the child has exited. On success, the complete copy is in kWorkDirectory.
  Result<void> finish(int wait_status);

 private:
  pid_t pid_ = 0;
  UniqueFd messages_;
};

}  // namespace troupe::node_tasks
