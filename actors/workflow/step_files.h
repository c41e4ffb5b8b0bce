// Examines the inputs of a step, and clears its outputs.
//
// Any thread. Errors: Failure and std::filesystem::filesystem_error, which name the path.
#pragma once

#include <set>

#include "actors/workflow/definition.h"
#include "actors/workflow/plan.h"

namespace troupe::workflow {

std::string digest_of_text(const std::string& text);
// Covers the command, the variables in the file, the names of the outputs and the contents of the inputs.
Fingerprint fingerprint_of(const Workflow& workflow, const Step& step);
std::string read_gate_file(const Workflow& workflow, const Gate& gate);

// Returns the first output that does not exist, or an empty string.
std::string find_missing_output(const Workflow& workflow, const std::vector<std::string>& outputs);
// Throws AlreadyExists for an existing output that is not among those that the workflow `owns`.
void check_outputs_are_owned(const Workflow& workflow, const Step& step, const std::set<std::string>& owns);
// Moves the outputs into the state directory, where they replace those of the start before. An output on
// another file system is deleted. A retry instead deletes the files and keeps the directories. Also creates
// the directories that contain the outputs.
void clear_outputs(const Workflow& workflow, const Step& step, bool is_retry);

}  // namespace troupe::workflow
