// Gathers what the result of a step depends on, and what its command names without being tracked.
//
// Thread: that of the arguments. Errors: Failure for a declared input that cannot be read.
#pragma once

#include "actors/workflow/digests.h"
#include "actors/workflow/names.h"

namespace troupe::workflow {

// The fingerprint lacks the results of other steps, and the files in `written`.
Evidence gather_evidence(const Workflow& workflow, std::size_t step, const std::set<std::string>& written,
                         NameFinder& finder, Digests& digests);

}  // namespace troupe::workflow
