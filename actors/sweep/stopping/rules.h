// The stopping rules, and the schedules that `preview` prints. Trial numbers must not have large gaps,
// because they index tables. NaN is worse than any loss. Errors: none. The sweep file was validated before,
// and steps or factors below their minimum are raised to it.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "actors/sweep/stopping/rule.h"

namespace troupe::sweep {

// ---- Weights & Biases' `early_terminate: hyperband` ----
// At each band, a trial stops if it is worse than the best 1/eta of the trials that have reached the band.
struct BandsOptions {
  std::int64_t min_iter = 0;  // Bands are at min_iter, min_iter * eta, ...
  std::int64_t max_iter = 0;  // If it is not 0, there are s bands at max_iter / eta, max_iter / eta^2, ...
  int s = 1;
  double eta = 3;
  bool strict = false;  // Judges the loss at the band instead of the best loss so far.
};
std::vector<std::int64_t> band_steps(const BandsOptions& options);
std::unique_ptr<Rule> bands_rule(const BandsOptions& options);

// ---- successive halving without waiting ----
struct HalvingOptions {
  std::int64_t min = 1;  // Rungs are at min, min * eta, ...
  std::int64_t max = 0;  // The last rung, where trials finish. With 0, they finish by themselves.
  std::int64_t eta = 3;  // One in eta trials is promoted.
};
std::vector<std::int64_t> rung_steps(const HalvingOptions& options);  // Without `max`, as many as fit.
// Trials pause at each rung, and one is promoted for every eta that have reached it (Li et al.: A system for
// massively parallel hyperparameter tuning, 2020).
std::unique_ptr<Rule> asha_rule(const HalvingOptions& options);
// Trials never pause. At each rung, a trial continues or stops according to its rank among the earlier ones.
std::unique_ptr<Rule> halving_rule(const HalvingOptions& options);

// ---- Hyperband ----
// Brackets of successive halving that begin with many short trials or few long ones (Li et al.: Hyperband,
// 2018). Each rung waits for all its trials; the next bracket begins meanwhile. The brackets are repeated
// until the trial limit is reached, or run once if there is no limit.
struct HyperbandOptions {
  std::int64_t min = 1, max = 81;
  std::int64_t eta = 3;
};
struct Rung {
  std::uint32_t trials;
  std::int64_t steps;
  bool operator==(const Rung&) const = default;
};
using Bracket = std::vector<Rung>;
std::vector<Bracket> hyperband_brackets(const HyperbandOptions& options);
std::unique_ptr<Rule> hyperband_rule(const HyperbandOptions& options);

// ---- median ----
// A trial stops if its best loss so far is worse than the median of the completed trials at the same step.
struct MedianOptions {
  std::uint32_t startup = 5;  // The number of trials that must have completed first.
  std::int64_t warmup = 0;    // No trial stops before this step.
  std::int64_t interval = 1;  // The steps between two checks after the warm-up.
  std::uint32_t min = 1;      // The minimum number of trials that have reached the step.
  // A completed trial that has skipped the step counts with its preceding loss, as steps may be seconds.
  bool fills_gaps = false;
};
std::unique_ptr<Rule> median_rule(const MedianOptions& options);

}  // namespace troupe::sweep
