// Prints the results of a sweep. Only the main thread calls these functions.
#pragma once

#include <string>

#include "actors/sweep/controller/view.h"

namespace troupe::tools {

// Explains why a sweep whose trials have shared a file names no best trial.
std::string describe_sharing(const sweep::JournalReader& all, const std::string& directory);
// Returns a table of the trials on the Pareto front.
std::string pareto_table(const sweep::JournalReader& all);
// Returns lines with the repeats of a trial's point, or else with its other metrics at its best step.
std::string describe_result(const sweep::JournalReader& all, const sweep::TrialState& trial,
                            const std::string& indent);
// Prints the best trial and the number of trials in each state. Returns the command's exit status.
int print_summary(const sweep::JournalReader& all, const std::string& directory);

}  // namespace troupe::tools
