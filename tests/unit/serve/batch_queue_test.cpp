#include "actors/serve/scheduler/batch_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

const BatchQueue::Time kStart{};

TEST(BatchQueue, WithoutBatchingEachRequestRunsAlone) {
  BatchQueue queue({});
  queue.add({1, 1, kStart}, 5);
  queue.add({2, 1, kStart}, 5);
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(1));
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(2));
  EXPECT_THAT(queue.next(kStart).batch, IsEmpty());
}

TEST(BatchQueue, WaitsForMoreRequestsUntilTheDelayExpires) {
  BatchQueue queue({4, 2ms, 10});
  queue.add({1, 1, kStart}, 5);
  auto decision = queue.next(kStart + 1ms);
  EXPECT_THAT(decision.batch, IsEmpty());
  EXPECT_EQ(decision.wake, kStart + 2ms);
  queue.add({2, 1, kStart + 1ms}, 5);
  EXPECT_THAT(queue.next(kStart + 2ms).batch, ElementsAre(1, 2));
}

TEST(BatchQueue, DispatchesAFullBatchImmediatelyAndNeverExceedsTheLimit) {
  BatchQueue queue({4, 1s, 10});
  queue.add({1, 2, kStart}, 5);
  queue.add({2, 3, kStart}, 5);  // It does not fit into the first batch.
  queue.add({3, 1, kStart}, 5);
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(1));
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(2, 3));
  EXPECT_EQ(queue.waiting(), 0u);
}

TEST(BatchQueue, HigherPriorityRequestsRunFirst) {
  BatchQueue queue({2, 0us, 10});
  queue.add({1, 1, kStart}, 5);
  queue.add({2, 1, kStart}, 5);
  queue.add({3, 1, kStart}, 1);
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(3, 1));
  queue.remove(2, 5);
  EXPECT_THAT(queue.next(kStart).batch, IsEmpty());
}

TEST(BatchQueue, EstimatesTheWaitingTime) {
  BatchQueue queue({});
  EXPECT_EQ(queue.expected_wait(1), 0ns);
  queue.computed(1, 10ms);
  queue.add({1, 1, kStart}, 5);
  queue.add({2, 1, kStart}, 5);
  EXPECT_EQ(queue.expected_wait(1), 20ms);
  EXPECT_EQ(queue.expected_wait(2), 10ms);
}

TEST(BatchQueue, OneSlowBatchDoesNotDecideTheEstimate) {
  BatchQueue queue({});
  queue.computed(1, 4s);
  EXPECT_FALSE(queue.has_estimate());
  for (auto time : {20ms, 20ms, 20ms, 5000ms}) queue.computed(1, time);
  queue.add({1, 1, kStart}, 5);
  EXPECT_TRUE(queue.has_estimate());
  EXPECT_EQ(queue.expected_wait(1), 20ms);
}

TEST(BatchQueue, TheEstimateCountsBatchesAndNotRequests) {
  BatchQueue queue({8, 0us, 100});
  queue.computed(1, 10ms);
  for (std::uint64_t ticket = 1; ticket <= 16; ++ticket) queue.add({ticket, 1, kStart}, 5);
  EXPECT_EQ(queue.expected_wait(1), 20ms);
}

TEST(BatchQueue, RequestsOfOtherKindsAreLeftForTheNextReplica) {
  BatchQueue queue({4, 1s, 10});
  for (std::uint64_t ticket : {1, 2, 3, 4}) queue.add({ticket, 1, kStart, 1 + ticket % 2}, 5);
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(1, 3));
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(2, 4));
}

TEST(BatchQueue, RowsAreDividedAmongIdleReplicas) {
  BatchQueue queue({8, 1s, 10});
  for (std::uint64_t ticket = 1; ticket <= 8; ++ticket) queue.add({ticket, 1, kStart}, 5);
  EXPECT_THAT(queue.next(kStart, 3).batch, ElementsAre(1, 2, 3));
  EXPECT_THAT(queue.next(kStart, 2).batch, ElementsAre(4, 5, 6));
  EXPECT_THAT(queue.next(kStart, 1).batch, ElementsAre(7, 8));
}

TEST(BatchQueue, ARequestThatRunsAloneDoesNotWait) {
  BatchQueue queue({4, 1s, 10});
  for (std::uint64_t ticket : {1, 2}) queue.add({ticket, 1, kStart, 0}, 5);
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(1));
  EXPECT_THAT(queue.next(kStart).batch, ElementsAre(2));
}

// In any order of events, no request is lost or duplicated, no batch is too large, and requests of equal
// priority keep their order.
TEST(BatchQueue, KeepsItsInvariantsUnderRandomEvents) {
  for (unsigned seed = 0; seed < 200; ++seed) {
    std::mt19937 random(seed);
    BatchQueue queue(
        {static_cast<std::int64_t>(1 + random() % 8), std::chrono::microseconds(random() % 100), 1000});
    std::int64_t max = 8;
    BatchQueue::Time now = kStart;
    std::map<std::uint64_t, std::pair<std::uint64_t, std::int64_t>> waiting;  // priority, rows
    std::map<std::uint64_t, std::uint64_t> last;                              // by priority
    std::uint64_t ticket = 0;
    for (int step = 0; step < 300; ++step) {
      now += std::chrono::microseconds(random() % 20);
      if (random() % 2 == 0) {
        std::uint64_t priority = random() % 3;
        waiting[++ticket] = {priority, 1};
        queue.add({ticket, 1, now}, priority);
      }
      auto batch = queue.next(now).batch;
      EXPECT_LE(static_cast<std::int64_t>(batch.size()), max);
      for (std::uint64_t one : batch) {
        ASSERT_EQ(waiting.count(one), 1u);
        std::uint64_t priority = waiting[one].first;
        EXPECT_GT(one, last[priority]);
        last[priority] = one;
        waiting.erase(one);
      }
    }
    EXPECT_EQ(queue.waiting(), waiting.size());
  }
}

}  // namespace
}  // namespace troupe::serve
