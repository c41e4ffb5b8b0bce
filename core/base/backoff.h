// Exponentially growing delays between the retries of one operation.
//
// `Duration` is a std::chrono or kj duration, or a number. The class is a plain value, which neither sleeps
// nor reads a clock.
#pragma once

#include <cstdint>

namespace troupe {

template <class Duration>
class Backoff {
 public:
  constexpr Backoff(Duration first, Duration max) : first_(first), max_(max) {}

  // Returns the delay after this many failures in a row.
  constexpr Duration delay_after(std::uint64_t failures) const {
    Duration delay = first_;
    for (; failures > 1 && Duration() < delay && delay < max_; --failures) delay = delay * 2;
    return delay < max_ ? delay : max_;
  }

  // Counts a failure, and returns the delay before the next attempt.
  constexpr Duration next() { return delay_after(++failures_); }
  constexpr void reset() { failures_ = 0; }

 private:
  Duration first_, max_;
  std::uint64_t failures_ = 0;
};

}  // namespace troupe
