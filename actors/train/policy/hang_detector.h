// Decides when ranks that have not answered a call count as hung. Pure; times are milliseconds.
#pragma once

#include <algorithm>
#include <cstdint>

#include "troupe/train.h"

namespace troupe::train {

// Returns the time for which ranks wait for each other in a collective operation.
inline std::int64_t collective_timeout_ms(const Settings& settings) {
  return settings.step_timeout_ms.value_or(300'000);
}

class HangDetector {
 public:
  // Other calls, such as constructing the model or an evaluation, may take much longer than a step.
  enum class Call : std::uint8_t { steps, other };

  static constexpr std::int64_t kGrace = 2'000, kMaxSilence = 3'600'000;

  HangDetector(const Settings& settings, Call call, std::int64_t now)
      : timeout_(collective_timeout_ms(settings)), call_(call) {
    bool limits_step = call == Call::steps && settings.step_timeout_ms;
    // With twice the grace period, the peers of a hung rank time out first, and only that rank is restarted.
    deadline_ = now + (limits_step ? timeout_ + 2 * kGrace : std::max(timeout_, kMaxSilence));
  }

  // `has_timed_out` is true if the rank's wait for the others has timed out.
  void answered(std::int64_t now, bool has_timed_out) {
    if (has_timed_out)
      deadline_ = std::min(deadline_, now + kGrace);
    else if (call_ == Call::steps)
      deadline_ = std::min(deadline_, now + timeout_ + kGrace);
  }
  bool is_hung(std::int64_t now) const { return now >= deadline_; }

 private:
  std::int64_t timeout_;
  Call call_;
  std::int64_t deadline_ = 0;
};

}  // namespace troupe::train
