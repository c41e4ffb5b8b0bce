// Measures how long a trial has run, from frequent ticks. A long gap between ticks means that the process or
// the machine was suspended, so it counts only as a short one.
//
// One thread at a time may use it.
#pragma once

#include <algorithm>
#include <chrono>

namespace troupe::sweep {

class TrialClock {
 public:
  using Duration = std::chrono::steady_clock::duration;

  // Returns the time that has counted so far.
  Duration tick() {
    constexpr Duration kMaxGap = std::chrono::seconds(1);
    auto now = std::chrono::steady_clock::now();
    elapsed_ += std::min(now - last_, kMaxGap);
    last_ = now;
    return elapsed_;
  }

 private:
  std::chrono::steady_clock::time_point last_ = std::chrono::steady_clock::now();
  Duration elapsed_{};
};

}  // namespace troupe::sweep
