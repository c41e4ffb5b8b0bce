#include "actors/serve/scheduler/autoscaler.h"

#include <gtest/gtest.h>

#include <set>

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

// Time advances in steps of 100 ms.
class Load {
 public:
  explicit Load(const Scaling& rules, std::uint32_t replicas = 1) : scaler_(rules, replicas) {}
  // Returns all replica counts that occurred.
  std::set<std::uint32_t> of(std::size_t in_progress, std::chrono::milliseconds time) {
    return varying([=](int) { return in_progress; }, time);
  }
  template <class F>
  std::set<std::uint32_t> varying(F in_progress, std::chrono::milliseconds time) {
    std::set<std::uint32_t> out;
    for (int i = 0; i < time / 100ms; ++i) out.insert(scaler_.update(now_ += 100ms, in_progress(i)));
    return out;
  }
  std::uint32_t replicas() const { return scaler_.replicas(); }

 private:
  Autoscaler scaler_;
  Autoscaler::Time now_{1h};
};

using Seen = std::set<std::uint32_t>;

Scaling rules(std::uint32_t min, std::uint32_t max) {
  Scaling out;
  out.min = min;
  out.max = max;
  out.target = 2;
  out.window = 1'000;
  out.up = 1'500;
  out.down = 5'000;
  return out;
}

TEST(ReplicaAutoscaler, FollowsTheLoadImmediatelyWithoutDelays) {
  Scaling eager = rules(2, 8);
  eager.window = eager.up = eager.down = 0;
  Load load(eager);
  EXPECT_EQ(load.of(8, 1s), Seen{4});
  EXPECT_EQ(load.of(0, 1s), Seen{2});
}

TEST(ReplicaAutoscaler, GrowsWithTheLoadAndShrinksAfterIt) {
  Load load(rules(1, 8));
  EXPECT_EQ(load.of(2, 10s), Seen{1});
  load.of(8, 3s);
  EXPECT_EQ(load.replicas(), 4u);
  load.of(100, 3s);
  EXPECT_EQ(load.replicas(), 8u);
  EXPECT_EQ(load.of(0, 4s), Seen{8});  // It lasts for the whole `down` delay.
  load.of(0, 3s);
  EXPECT_EQ(load.replicas(), 1u);
}

TEST(ReplicaAutoscaler, IsSteadyUnderASteadyLoad) {
  Load load(rules(1, 8));
  auto around_six = [](int i) -> std::size_t { return i % 2 == 0 ? 4 : 8; };
  load.varying(around_six, 10s);
  EXPECT_EQ(load.varying(around_six, 60s).size(), 1u);
}

TEST(ReplicaAutoscaler, AShortPeakAndAShortPauseChangeNothing) {
  Load load(rules(1, 8));
  load.of(4, 10s);
  EXPECT_EQ(load.replicas(), 2u);
  EXPECT_EQ(load.of(40, 200ms), Seen{2});
  EXPECT_EQ(load.of(0, 2s), Seen{2});
  EXPECT_EQ(load.of(4, 10s), Seen{2});
}

TEST(ReplicaAutoscaler, ScalesToZeroAndBackImmediately) {
  Load load(rules(0, 4));
  load.of(1, 3s);
  EXPECT_EQ(load.replicas(), 1u);
  load.of(0, 10s);
  EXPECT_EQ(load.replicas(), 0u);
  EXPECT_EQ(load.of(1, 100ms), Seen{1});
  EXPECT_EQ(load.of(0, 2s), Seen{1});
}

TEST(ReplicaAutoscaler, StartsWithinItsLimits) {
  EXPECT_EQ(Load(rules(2, 4), 1).replicas(), 2u);
  EXPECT_EQ(Load(rules(0, 4), 9).replicas(), 4u);
}

}  // namespace
}  // namespace troupe::serve
