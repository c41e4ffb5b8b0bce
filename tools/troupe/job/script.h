// Lets `troupe job submit` run scripts as sbatch does.
//
// Thread: main. The functions read this machine's files and print notes. They leave a command unchanged if
// its file cannot be read, because it may exist only on the node.
#pragma once

#include <string>
#include <vector>

namespace troupe::tools {

// Returns a command that runs the text with bash, or with sh if this machine has no bash.
std::vector<std::string> shell_command(const std::string& script);

// If the program is a file in `workdir` and not in PATH, returns a command that runs that file, with an
// interpreter if it needs one. Prints a note if the script has #SBATCH lines. Throws Failed for a shell
// script with CRLF line endings or a byte order mark.
std::vector<std::string> resolve_script(std::vector<std::string> command, const std::string& workdir);

}  // namespace troupe::tools
