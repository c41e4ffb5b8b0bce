// Parses the command line, and formats the usage errors. Thread: main.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/troupe/cli/app.h"

namespace troupe::tools {

// Stores the arguments in the variables of the options. Returns an exit status if no command should run,
// because the help, the version or a usage error has been printed. The arguments must not be empty.
std::optional<int> parse_command_line(App& root, std::vector<std::string> args);

// Returns the innermost command on the parsed command line.
const App& selected_command(const App& root);

// Prints the message and a hint at the command's help. Returns kUsage.
int report_usage_error(const App& command, const std::string& message);

}  // namespace troupe::tools
