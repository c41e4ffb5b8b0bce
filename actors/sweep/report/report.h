// A self-contained HTML report of a sweep, with charts of the best value over time, the learning curves,
// parallel coordinates and the importance of each parameter.
//
// Thread: one at a time. Errors: those of JournalReader.
#pragma once

#include <string>
#include <vector>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {

// The page opens with a comparison of the trials in `compared`. Throws InvalidArgument for an unknown one.
std::string report_page(const std::string& directory, const std::vector<std::uint32_t>& compared = {});

// Returns the share of the variance, from 0 to 1, that each varying parameter explains alone. It uses ranks,
// so that a few very bad trials do not dominate. The result is empty if there are too few trials.
std::vector<double> importance(const Plan& plan, const SweepState& state);

extern const char* const kReportPage;  // The data replaces its placeholder %DATA%.

}  // namespace troupe::sweep
