#include "actors/train/policy/schedule.h"

#include <cmath>
#include <numbers>

#include "actors/support/checked.h"

namespace troupe::train {

double decayed_rate(Schedule schedule, double peak, double min, double done) {
  if (schedule == Schedule::constant) return peak;
  if (schedule == Schedule::linear) return min + (peak - min) * (1 - done);
  return min + (peak - min) * (1 + std::cos(std::numbers::pi * done)) / 2;
}

double rate_at(const Settings& settings, std::uint64_t step, std::uint64_t steps) {
  if (step < settings.warm_up)
    return settings.rate * static_cast<double>(step + 1) / static_cast<double>(settings.warm_up);
  if (steps <= settings.warm_up) return settings.rate;
  double done = static_cast<double>(step - settings.warm_up) / static_cast<double>(steps - settings.warm_up);
  return decayed_rate(settings.schedule, settings.rate, settings.min_lr, done);
}

double checked_rate(double rate, std::uint64_t step) {
  if (std::isfinite(rate) && rate >= 0) return rate;
  throw_invalid("lr_schedule() must return a finite value >= 0, got {} for step {}", rate, step);
}

}  // namespace troupe::train
