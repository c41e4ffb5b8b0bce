// Starts the processes of a job's command. These functions change the working directory and the PATH of the
// calling process, which must be a single-threaded supervisor.
#pragma once

#include <sys/types.h>

#include <string>
#include <utility>
#include <vector>

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

// Creates the task's cgroups, if it has any.
Result<void> confine_task(const Launch& launch);

// Enters the working directory, wraps the command for --pip and --image, and returns the path of the program
// that a shell would run there.
Result<std::string> locate_command(Launch& launch);

// Starts the process with this index in `launch.processes`. `streams` maps descriptors of the supervisor to
// those of the process. The process is killed if the supervisor exits.
Result<pid_t> start_job_process(const Launch& launch, const std::string& program, std::size_t index,
                                std::vector<std::pair<int, int>> streams);

}  // namespace troupe::node_tasks
