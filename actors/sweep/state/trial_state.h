// The state of a trial, and the history that a trial needs as long as it may run again.
//
// These are plain data, which one thread at a time may use.
#pragma once

#include <cmath>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "actors/sweep/config/config.h"
#include "actors/sweep/state/report.h"

namespace troupe::sweep {

enum class TrialStatus : std::uint8_t {
  running,
  waiting,  // It will run again, because it was lost or is retried.
  paused,   // The stopping rule or the population may resume it.
  complete,
  stopped,  // The stopping rule, or the end of the sweep, cut it short.
  failed,
  timed_out,
  diverged,  // Its last value of the metric is not finite.
};
inline constexpr TrialStatus kTrialStatuses[] = {
    TrialStatus::running, TrialStatus::waiting, TrialStatus::paused,    TrialStatus::complete,
    TrialStatus::stopped, TrialStatus::failed,  TrialStatus::timed_out, TrialStatus::diverged};
const char* to_string(TrialStatus status);
inline bool has_ended(TrialStatus status) { return status >= TrialStatus::complete; }

using IndexedMetrics = std::vector<std::pair<std::uint16_t, double>>;  // By index in SweepState::names().

struct TrialState {
  // Returns the value by which the plan ranks.
  double own_value(const Plan& plan) const { return plan.ranks_by_last ? recent : best; }

  std::uint32_t number = 0;  // Trial numbers start at 1.
  std::uint32_t attempt = 0, failures = 0, losses = 0;
  std::uint32_t parent = 0;  // The trial whose checkpoint it started from.
  std::uint32_t code = 0;    // The version of the code when it last started, or 0 if that is unknown.
  TrialStatus status = TrialStatus::running;
  bool has_metric = false;
  bool is_exempt = false;  // Early stopping no longer judges this repeat.
  Point at;
  std::int64_t step = 0, until = 0;
  std::int64_t inherited_steps = 0, best_step = 0;
  double best = NAN, last = NAN;  // Values of the metric.
  double recent = NAN;            // The mean of the last Plan::averaged_reports values.
  double value = NAN;             // The value that ranks the trial, or NaN if it cannot be the best.
  double began = 0, took = 0;
  IndexedMetrics metrics;       // The last value of each.
  IndexedMetrics best_metrics;  // Those that were reported for `best_step`.
  std::string note;             // The reason why it did not complete.
};

struct TrialHistory {
  // Applies a value of the metric. It replaces the values that an earlier attempt reported from this step on,
  // and all values from a less trusted source. Returns whether it is the new best value.
  bool add(TrialState& trial, const Plan& plan, const Report& report, double value);
  void start_attempt();

  Progress progress;
  std::vector<std::pair<std::int64_t, double>> improvements;  // Each step that set a new best value.
  std::deque<std::pair<std::int64_t, double>> latest;         // The steps and values in TrialState::recent.
  Source source = Source::none;
  std::int64_t judged_step = 0;  // The stopping rule has seen the steps up to this one.
  std::int64_t final_step = 0;   // The step at which it was asked to finish, if any.

  bool has_failed = false;  // No later attempt has started since.

  // These describe the current attempt.
  bool has_reported = false;
  bool is_finishing = false;
  int extra_reports = 0;       // Reports after it was asked to pause or finish.
  std::uint32_t renewals = 0;  // See Directive.
  bool overruns = false;       // It kept training instead.
};

}  // namespace troupe::sweep
