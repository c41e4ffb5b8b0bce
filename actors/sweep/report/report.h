// A page with pictures of a sweep, in one file that needs no network: the best value over time, learning
// curves, parallel coordinates, and which parameters matter.
//
// Thread: one at a time. Errors: as of JournalReader.
#pragma once

#include <string>
#include <vector>

#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {

std::string report_page(const std::string& directory);

// For each parameter that varies, the part of the trials' differences that goes with it alone: 0 to 1. By
// ranks, so that a few very bad trials do not decide. Empty: too few trials.
std::vector<double> importance(const Plan& plan, const SweepState& state);

extern const char* const kReportPage;  // with %DATA% where the numbers go

}  // namespace troupe::sweep
