// Timers for periodic checks. The functions keep no state, and run on the timer's thread.
#pragma once

#include <kj/timer.h>

namespace troupe {

// Returns when a check with this positive period is due next: after more than half a period, and after one
// period at most. That is a multiple of the period, or a time from which the following checks reach one.
inline kj::TimePoint next_period(kj::TimePoint now, kj::Duration period) {
  kj::Duration until_multiple = period - (now - kj::origin<kj::TimePoint>()) % period;
  return now + (until_multiple > period / 2 ? until_multiple : period * 3 / 4);
}

// Waking an idle CPU costs more than most checks do. All processes of a machine have the same monotonic
// clock, so the checks that wait with this function share their wake-ups.
inline kj::Promise<void> after_period(kj::Timer& timer, kj::Duration period) {
  return timer.atTime(next_period(timer.now(), period));
}

}  // namespace troupe
