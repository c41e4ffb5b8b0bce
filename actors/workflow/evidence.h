// Gathers what the result of a step depends on, as far as the step declares or names it.
//
// Thread: that of the arguments. Errors: Failure for a declared input that cannot be read.
#pragma once

#include "actors/workflow/digests.h"
#include "actors/workflow/names.h"

namespace troupe::workflow {

// The fingerprint lacks the results of other steps, and the files in `written`.
Evidence gather_evidence(const Workflow& workflow, std::size_t step, const std::set<std::string>& written,
                         NameFinder& finder, Digests& digests);

inline constexpr const char* kStepVariable = "TROUPE_WORKFLOW_STEP";
inline constexpr const char* kNamePart = "its name";  // It stands for that variable.
// Returns an empty string if the variable is not set, is untracked, or is set by the step itself.
std::string digest_of_variable(const Workflow& workflow, const Step& step, const std::string& name,
                               const Values& inherited);

// Changes of outputs do not count: they are the concern of their own step, and a later step may clean them
// up.
bool has_edited_input(const Workflow& workflow, const StepRecord& record, const Evidence& now);

}  // namespace troupe::workflow
