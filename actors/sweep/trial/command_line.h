// Builds the command of a trial by expanding the macros in the plan's command.
//
// The functions read the environment for ${envvar:NAME} and ${interpreter}. Any thread may call them.
#pragma once

#include <string>
#include <vector>

#include "actors/sweep/config/config.h"

namespace troupe::sweep {

// The values of the macros that differ between trials.
struct MacroValues {
  Parameters parameters;
  std::string json_file, trial = {}, trial_directory = {}, port = {};
  bool expands_variables = true;  // Otherwise, ${envvar:NAME} stays as it is, because only the node knows it.
};

// Throws InvalidArgument for a misspelled macro. Text such as Hydra's ${now:%H} is left to the program.
std::vector<std::string> command_line(const Plan& plan, const MacroValues& values);

// Returns a JSON array with the name, the text on the command line and the value of each parameter.
std::string describe_arguments(const Parameters& parameters);

}  // namespace troupe::sweep
