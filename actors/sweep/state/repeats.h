// The result of a point that several trials repeat, for example with different seeds.
//
// Pure; any thread.
#pragma once

#include <span>
#include <vector>

#include "actors/sweep/state/trial_state.h"

namespace troupe::sweep {

struct Repeats {
  std::span<const TrialState> trials;  // Those that have started.
  bool have_ended = false;             // All of them have started and ended.
  bool is_outvoted = false;            // More than half of them were stopped.
  double estimate = NAN;               // For the searcher: the mean, if all are complete or stopped.
  // These are NaN unless all trials are complete. A mean of the survivors would favor fragile points.
  double mean = NAN, standard_error = NAN;
};

// `trials` are all trials of the sweep, and must outlive the result. Requires Plan::has_repeats().
Repeats repeats_of(const Plan& plan, const std::vector<TrialState>& trials, std::uint32_t number);

}  // namespace troupe::sweep
