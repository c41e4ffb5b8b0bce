// The CPU time that processes have used, in user and kernel mode. Any thread.
#pragma once

#include <sys/types.h>

#include <vector>

namespace troupe {

// Includes the children that the processes have reaped. A process that has exited counts as 0.
double cpu_seconds_of(const std::vector<pid_t>& processes);

}  // namespace troupe
