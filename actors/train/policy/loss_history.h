// Detects loss spikes. Pure.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>

namespace troupe::train {

struct LossHistory {
  static constexpr std::uint32_t kMinSteps = 10, kWindow = 50;

  // Moving averages of the loss and of its absolute value.
  double mean = 0, magnitude = 0;
  std::uint32_t steps = 0;

  // For positive losses, this means `loss > factor * mean`. It also works for losses around or below zero.
  bool is_spike(double loss, double factor) const {
    return factor > 0 && steps >= kMinSteps && magnitude > 0 && loss > mean + (factor - 1) * magnitude;
  }
  void add(double loss) {
    steps = std::min(steps + 1, kWindow);
    mean += (loss - mean) / steps;
    magnitude += (std::abs(loss) - magnitude) / steps;
  }
};

}  // namespace troupe::train
