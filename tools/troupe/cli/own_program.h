// Lets a command continue as another command of `troupe`. Thread: main. Errors: Failed.
#pragma once

#include <string>
#include <vector>

namespace troupe::tools {

std::string own_program();  // Returns the path of this executable.
// Replaces this process with `troupe ARGUMENTS`.
[[noreturn]] void restart_with(std::vector<std::string> arguments);

}  // namespace troupe::tools
