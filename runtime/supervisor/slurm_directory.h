// The files that a task of a Slurm script has on its node: the copy of the script, and Slurm's commands,
// which are links to this executable.
//
// Thread: a supervisor's only thread. The functions block on the file system.
#pragma once

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

// Creates the files, and makes the launch's command and environment use them. The supervisors of a task and
// of its attached commands may call it at the same time. It does nothing for other jobs.
Result<void> prepare_slurm_directory(Launch& launch);

// Sends the signal to the tasks of the steps that this supervisor's command has started, and to those of the
// attached commands, whose supervisors are given.
void signal_steps(int signal, std::vector<pid_t> attached);

}  // namespace troupe::node_tasks
