// Looks at the processes through which this one was started. Thread-safe.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

namespace troupe {

// Returns the parent first. It omits the init process, and those that the kernel hides.
std::vector<pid_t> ancestors_of_this_process();

// Returns whether the process has one thread and one child, and waits for that child's exit or output.
bool only_waits_for_its_child(pid_t process);

// Returns the variables with which the process was executed, or none if they cannot be read.
std::vector<std::string> initial_environment_of(pid_t process);

}  // namespace troupe
