#include "actors/train/policy/schedule.h"

#include <cmath>
#include <numbers>

namespace troupe::train {

double rate_at(const Settings& settings, std::uint64_t step, std::uint64_t steps) {
  if (step < settings.warm_up)
    return settings.rate * static_cast<double>(step + 1) / static_cast<double>(settings.warm_up);
  if (settings.schedule == Schedule::constant || steps <= settings.warm_up) return settings.rate;
  double done = static_cast<double>(step - settings.warm_up) / static_cast<double>(steps - settings.warm_up);
  double range = settings.rate - settings.min_lr;
  if (settings.schedule == Schedule::linear) return settings.min_lr + range * (1 - done);
  return settings.min_lr + range * (1 + std::cos(std::numbers::pi * done)) / 2;
}

}  // namespace troupe::train
