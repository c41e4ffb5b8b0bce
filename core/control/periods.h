// Timers for periodic checks. The functions keep no state, and run on the timer's thread.
#pragma once

#include <kj/timer.h>

namespace troupe {

// Returns the first multiple of the period that is more than half a period away. The period must be positive.
inline kj::TimePoint next_period(kj::TimePoint now, kj::Duration period) {
  kj::TimePoint origin = kj::origin<kj::TimePoint>();
  return origin + ((now - origin + period / 2) / period + 1) * period;
}

// Waking an idle CPU costs more than most checks do. All processes of a machine have the same monotonic
// clock, so the checks that wait with this function share their wake-ups.
inline kj::Promise<void> after_period(kj::Timer& timer, kj::Duration period) {
  return timer.atTime(next_period(timer.now(), period));
}

}  // namespace troupe
