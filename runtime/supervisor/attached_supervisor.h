// Runs a command in the allocation of a task, for `troupe job exec` and `troupe job shell`.
//
// Thread: the only thread of a session leader and subreaper that has all signals blocked.
#pragma once

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

// The command uses this process's standard streams. It is terminated when the other end of `agent` is closed
// or the task ends. After all descendants have exited, the exit status is written to `agent`. Failures are
// printed to standard error and have the status 127.
void supervise_attached_command(Launch launch, int agent);

}  // namespace troupe::node_tasks
