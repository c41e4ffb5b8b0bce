// Lets a command continue as another program. Thread: main. Errors: Failed.
#pragma once

#include <string>
#include <vector>

#include "core/os/process.h"

namespace troupe::tools {

// The first word of the command is a path.
[[noreturn]] void replace_process(std::vector<std::string> command);
// Replaces this process with `troupe ARGUMENTS`.
[[noreturn]] void restart_with(std::vector<std::string> arguments);

}  // namespace troupe::tools
