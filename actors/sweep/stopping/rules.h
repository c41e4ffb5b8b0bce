// The stopping rules that there are, and the plans that `preview` prints. Trials are numbered without large
// gaps: rules keep what they know in tables. NaN is worse than any loss. Errors: options that make no sense
// (steps or factors below their least) are raised to it; the sweep's file is checked before.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "actors/sweep/stopping/rule.h"

namespace troupe::sweep {

// ---- Weights & Biases' `early_terminate: hyperband` ----
// At each band a trial stops when it is worse than the best 1/eta of those that came there.
struct BandsOptions {
  std::int64_t min_iter = 0;  // bands at min_iter, min_iter * eta, ...
  std::int64_t max_iter = 0;  // if not 0: at max_iter / eta, max_iter / eta^2, ..., s of them
  int s = 1;
  double eta = 3;
  bool strict = false;  // its loss at the band counts, not its best so far
};
std::vector<std::int64_t> band_steps(const BandsOptions& options);
std::unique_ptr<Rule> bands_rule(const BandsOptions& options);

// ---- successive halving without waiting ----
struct HalvingOptions {
  std::int64_t min = 1;  // rungs at min, min * eta, ...
  std::int64_t max = 0;  // and here, where trials end; 0: when they end by themselves
  std::int64_t eta = 3;  // of so many one goes on
};
std::vector<std::int64_t> rung_steps(const HalvingOptions& options);  // as many as fit when there is no `max`
// Trials pause at each rung, and the best go on whenever there are eta times as many (Li et al.: A system for
// massively parallel hyperparameter tuning, 2020).
std::unique_ptr<Rule> asha_rule(const HalvingOptions& options);
// Trials never pause: at a rung each goes on or stops for good, as is right for those that came there before.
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
// A trial stops when its best so far is worse than the median, at the same step, of the trials that ended by
// themselves.
struct MedianOptions {
  std::uint32_t startup = 5;  // so many must have ended
  std::int64_t warmup = 0;    // none stops before this step
  std::int64_t interval = 1;  // after it, one look in so many steps
  std::uint32_t min = 1;      // trials that came to the step
};
std::unique_ptr<Rule> median_rule(const MedianOptions& options);

}  // namespace troupe::sweep
