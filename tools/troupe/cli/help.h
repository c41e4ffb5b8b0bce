// Formats --help. The output does not depend on the version of CLI11.
//
// tools/lib/manual/help_text.py parses this output for the man page and the command reference. It relies on
// the section titles and on the column in which descriptions start. Thread: main.
#pragma once

#include <string>
#include <vector>

#include "tools/troupe/cli/app.h"

namespace troupe::tools {

struct CommandHelp {
  // Replaces the generated list of arguments in the usage line.
  std::string arguments;
  // Sentences that follow the options. Each starts on a new line.
  std::vector<std::string> notes;
  // Complete command lines.
  std::vector<std::string> examples;
};
// Every command calls this once. For options, the help shows option_text() and default_str().
void set_help(App& app, CommandHelp help);

// Lists a top-level command under this heading. An empty heading hides it.
void set_heading(App& subcommand, const std::string& heading);

// Returns, for example, "troupe job submit".
std::string command_path(const App& app);
// Returns all subcommands except aliases, whether or not they are on the command line.
std::vector<const App*> subcommands_of(const App& app);
// Returns the long options with their dashes, except for internal options.
std::vector<std::string> documented_options(const App& app);

}  // namespace troupe::tools
