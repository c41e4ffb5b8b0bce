// A day of a thousand nodes in simulated time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <deque>

#include "tests/unit/gcs/autoscaler/simulated_cluster.h"

namespace troupe::gcs {
namespace {

using ::testing::IsEmpty;

constexpr Time kOneMinute = 60'000, kStep = kOneMinute, kDay = kOneMinute * 60 * 24, kWork = 10 * kOneMinute;

// Returns the number of nodes that the load fills: few at night, with noise faster than the idle timeout.
double wanted_at(Time since, std::mt19937& random) {
  double hour = static_cast<double>(since) / (60.0 * kOneMinute);
  double tide = 500 - 450 * std::cos((hour - 3) / 12 * 3.14159265);
  return tide * std::uniform_real_distribution<>(0.95, 1.05)(random);
}

// Counts the launches that are unavoidable for any policy that removes nodes after the idle timeout.
class LaunchLowerBound {
 public:
  explicit LaunchLowerBound(Time idle) : idle_(idle) {}
  void see(Time now, std::size_t needed) {
    while (!peaks_.empty() && peaks_.back().second <= needed) peaks_.pop_back();
    peaks_.emplace_back(now, needed);
    while (peaks_.front().first < now - idle_) peaks_.pop_front();
    std::size_t there = peaks_.front().second;
    if (there > before_) launches += there - before_;
    before_ = there;
  }
  std::size_t launches = 0;

 private:
  Time idle_;
  std::size_t before_ = 0;
  std::deque<std::pair<Time, std::size_t>> peaks_;
};

TEST(AutoscalerLargeCluster, LaunchesAreNearTheMinimumAndNoBusyNodeIsRemoved) {
  FleetRules rules;
  rules.idle = 20 * kOneMinute;
  SimulatedCluster cluster({type_of("node", amounts(4), 1'000)}, rules);
  std::mt19937 random(7);
  LaunchLowerBound min(rules.idle);
  for (Time since = 0; since < kDay; since += kStep) {
    double nodes = std::min(990.0, wanted_at(since, random));
    // This many ten-minute, one-CPU work items per step keep `nodes` nodes of four CPUs busy. They are spread
    // over all nodes, so that few nodes are ever idle.
    cluster.submit(amounts(1), static_cast<std::uint64_t>(4 * nodes * kStep / kWork), kWork);
    cluster.turn(kStep);
    std::size_t busy = 3;
    for (const auto& [name, node] : cluster.machines) busy += node.work.size();
    for (const auto& one : cluster.waiting) busy += one.count;
    busy /= 4;
    min.see(cluster.now, busy);
  }
  EXPECT_THAT(cluster.faults, IsEmpty());
  RecordProperty("launches", cluster.launched["node"]);
  RecordProperty("least", static_cast<int>(min.launches));
  EXPECT_GT(min.launches, 800u);
  EXPECT_LE(cluster.launched["node"], 1.1 * static_cast<double>(min.launches));
  EXPECT_LT(cluster.machines.size(), 300u) << "the night has begun";
}

TEST(AutoscalerLargeCluster, FaultsNeverLeaveWorkWaitingWhileATypeCouldServeIt) {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    FleetRules rules;
    rules.idle = 5 * kOneMinute;
    SimulatedCluster cluster({type_of("cheap", amounts(4), 20, 1), type_of("dear", amounts(8, 2), 10, 9)},
                             rules);
    cluster.random.seed(seed);
    cluster.fault_rates = {0.2, 0.1, 0.2, 0.2};
    std::map<int, int> late;
    for (int i = 0; i < 600; ++i) {
      if (i % 40 == 0) cluster.submit(amounts(2), cluster.random() % 30, 3 * kOneMinute);
      if (i % 70 == 0) cluster.submit(amounts(1, 1), cluster.random() % 10, 3 * kOneMinute);
      cluster.turn(kStep);
    }
    cluster.fault_rates = {0.2, 0, 0, 0};
    int more = 0;
    for (; more < 200 && !cluster.waiting.empty(); ++more) cluster.turn(kStep);
    EXPECT_THAT(cluster.waiting, IsEmpty()) << "seed " << seed;
    EXPECT_THAT(cluster.faults, IsEmpty()) << "seed " << seed;
    for (int i = 0; i < 60; ++i) cluster.turn(kStep);
    EXPECT_EQ(cluster.machines.size(), 0u) << "seed " << seed;
  }
}

}  // namespace
}  // namespace troupe::gcs
