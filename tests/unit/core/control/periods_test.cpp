#include "core/control/periods.h"

#include <gtest/gtest.h>

#include <set>

namespace troupe {
namespace {

TEST(Periods, ChecksThatStartAtDifferentTimesShareTheirWakeUps) {
  const kj::TimePoint origin = kj::origin<kj::TimePoint>();
  std::set<std::int64_t> wake_ups;
  for (int period_ms : {250, 500, 750, 1000, 2000}) {
    kj::Duration period = period_ms * kj::MILLISECONDS;
    for (int start_ms = 0; start_ms < 100; start_ms += 7) {
      for (kj::TimePoint now = origin + start_ms * kj::MILLISECONDS; now < origin + 6 * kj::SECONDS;) {
        kj::TimePoint next = next_period(now, period);
        wake_ups.insert((next - origin) / kj::NANOSECONDS);
        now = next + 3 * kj::MILLISECONDS;  // The check takes some time.
      }
    }
  }
  EXPECT_EQ(wake_ups.size(), 6U * 4);
}

TEST(Periods, ACheckIsNeitherLateNorRepeatedAtOnceAndReachesAMultiple) {
  const kj::TimePoint origin = kj::origin<kj::TimePoint>();
  const kj::Duration period = 150 * kj::MILLISECONDS;
  for (int start_ms = 0; start_ms <= 150; ++start_ms) {
    kj::TimePoint now = origin + start_ms * kj::MILLISECONDS;
    for (int check = 0; check < 3; ++check) {
      kj::TimePoint next = next_period(now, period);
      ASSERT_TRUE(next - now > period / 2 && next - now <= period) << start_ms;
      now = next;
    }
    EXPECT_TRUE((now - origin) % period == 0 * kj::SECONDS) << start_ms;
  }
}

}  // namespace
}  // namespace troupe
