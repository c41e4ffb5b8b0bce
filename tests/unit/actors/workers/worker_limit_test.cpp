// The bound on the workers of a pool whose functions wait.
#include "actors/api/workers/worker_limit.h"

#include <gtest/gtest.h>

namespace troupe::detail {
namespace {

class WorkerLimitTest : public testing::Test {
 protected:
  // Every worker starts at once and then waits, so the pool always wants another.
  void run_for(std::int64_t seconds, bool functions_finish) {
    constexpr std::int64_t kStep = WorkerLimit::kStallNs / 50;
    for (std::int64_t end = now + seconds * WorkerLimit::kStallNs; now < end; now += kStep) {
      if (functions_finish) limit.finished(now);
      while (limit.admits(workers, false, now)) ++workers;
    }
  }

  WorkerLimit limit;
  std::size_t workers = 0;
  std::int64_t now = 1;
};

TEST_F(WorkerLimitTest, HoldsWhileFunctionsFinish) {
  for (std::size_t slots : {2, 7, 100}) {
    limit.set_slots(slots);
    run_for(100, true);
    EXPECT_EQ(workers, slots * WorkerLimit::kWorkersPerSlot);
  }
}

TEST_F(WorkerLimitTest, RisesLinearlyWithoutEndWhileNoneFinishes) {
  limit.set_slots(6);
  run_for(1001, false);
  EXPECT_EQ(workers, limit.bound() + 3000);
  workers = 0;
  run_for(10, true);
  EXPECT_EQ(workers, limit.bound());
}

TEST_F(WorkerLimitTest, DoesNotRiseWhileARequestIsPending) {
  run_for(1, true);
  EXPECT_FALSE(limit.admits(workers, true, now + 100 * WorkerLimit::kStallNs));
}

TEST_F(WorkerLimitTest, CountsSlotsOnlyNearTheBound) {
  EXPECT_FALSE(limit.should_count_slots(limit.bound() / 2, now));
  EXPECT_TRUE(limit.should_count_slots(limit.bound(), now));
  EXPECT_FALSE(limit.should_count_slots(limit.bound(), now + 1));
  EXPECT_TRUE(limit.should_count_slots(limit.bound(), now + WorkerLimit::kRefreshNs));
}

}  // namespace
}  // namespace troupe::detail
