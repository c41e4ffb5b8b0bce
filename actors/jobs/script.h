// Lets `troupe job submit` run scripts as sbatch does.
//
// Thread: any. The functions read this machine's files and print notes. They leave a command unchanged if
// its file cannot be read, because it may exist only on the node.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/jobs/request.h"

namespace troupe::jobs {

// Returns a command that runs the text with bash, or with sh if this machine has no bash.
std::vector<std::string> shell_command(const std::string& script);

struct ResolvedCommand {
  std::vector<std::string> words;
  std::string script_path = {};  // It is empty unless the command runs a script that sbatch would copy.
  std::string script = {};       // The beginning of that file.
  std::size_t script_word = 0;   // The index of the file in `words`.
  // It is set if sbatch has read the whole script, and has the options that override the directives.
  std::optional<std::vector<std::string>> sbatch_options = {};
};

// If the program is not in PATH but is a file in `workdir`, or else in the current directory, the result runs
// that file, with an interpreter if it needs one or has #SBATCH directives. Prints a warning if the program
// is not found. Throws InvalidArgument for a shell script with Windows line endings or a byte order mark, and
// for a script that an upload would leave out.
ResolvedCommand resolve_script(const JobRequest& request, const std::string& workdir);

// For a script that sbatch has read. `command` has the script's name and its arguments. Throws
// InvalidArgument if the text is not a script with a #! line and Unix line endings.
ResolvedCommand resolve_batch_script(std::string text, std::vector<std::string> command,
                                     std::vector<std::string> options);

// For a command without directives, warns about the arguments that are files with them.
void warn_about_script_arguments(const ResolvedCommand& command, const std::string& workdir);

}  // namespace troupe::jobs
