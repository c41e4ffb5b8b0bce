// Gang scheduling, reservations, preemption, and the reasons for waiting.
#include <random>

#include "tests/unit/gcs/queue/cluster.h"

namespace troupe::gcs {
namespace {

using Ids = std::set<std::uint64_t>;

TEST(SchedulerTest, AGangStartsWithAllBundlesOrNone) {
  Cluster cluster;
  cluster.add(amounts(0, 8), 2);
  GangId small = cluster.submit({amounts(0, 4)});
  EXPECT_EQ(cluster.started(), (Ids{1}));
  GangId whole = cluster.submit({2, amounts(0, 8)});
  EXPECT_EQ(cluster.started(), Ids{});
  EXPECT_EQ(cluster.scheduler.reason(whole), "next in line; waiting for 2 times gpu 8 to become free");
  EXPECT_EQ(cluster.scheduler.reason(small), "");
  cluster.end(small);
  EXPECT_EQ(cluster.started(), (Ids{2}));
}

TEST(SchedulerTest, AGangStaysPendingUntilItsStartIsConfirmed) {
  Cluster cluster;
  cluster.add(amounts(0, 8));
  GangId gang = cluster.submit({amounts(0, 4)});
  const NodeSlots slots(amounts(0, 8));
  for (int i = 0; i < 2; ++i) {
    Decisions decisions;
    cluster.scheduler.decide({{{1}, &slots, 0}}, cluster.now, decisions);
    ASSERT_EQ(decisions.start.size(), 1u);
    EXPECT_EQ(decisions.start[0].gang, gang);
    EXPECT_EQ(cluster.scheduler.check(), "");
  }
}

TEST(SchedulerTest, UsersShareAQueueEqually) {
  Cluster cluster;
  cluster.add(amounts(0, 4));
  for (const char* user : {"alice", "bob"}) {
    for (int i = 0; i < 4; ++i) {
      Demand demand = cluster.demand({amounts(0, 1)});
      demand.user = user;
      cluster.submit(demand);
    }
  }
  EXPECT_EQ(cluster.started(), (Ids{1, 2, 5, 6}));
  cluster.end({5});
  EXPECT_EQ(cluster.started(), Ids{7});
}

TEST(SchedulerTest, AQueueIsOrderedByPriorityThenSubmission) {
  Cluster cluster;
  cluster.add(amounts(0, 1));
  cluster.submit({amounts(0, 1)});
  Demand urgent = cluster.demand({amounts(0, 1)});
  urgent.priority = 5;
  cluster.submit(urgent);
  cluster.submit({amounts(0, 1)});
  EXPECT_EQ(cluster.started(), (Ids{2}));
  cluster.end({2});
  EXPECT_EQ(cluster.started(), (Ids{1}));
}

TEST(SchedulerTest, BackfillDoesNotDelayTheFirstGang) {
  Cluster cluster;
  cluster.add(amounts(0, 8));
  auto timed = [&](double gpus, Time estimate) {
    Demand asked = cluster.demand({amounts(0, gpus)});
    asked.estimate = estimate;
    return cluster.submit(asked);
  };
  timed(4, 60'000);
  EXPECT_EQ(cluster.started(), (Ids{1}));
  GangId first = timed(6, 60'000);  // It starts in a minute, and leaves two GPUs free.
  GangId long_one = timed(3, 61'000);
  timed(2, 600'000);
  timed(2, 60'000);
  EXPECT_EQ(cluster.started(), (Ids{4, 5}));
  EXPECT_EQ(cluster.scheduler.reason(first),
            "next in line; waiting for gpu 6 to become free, expected in 60 s");
  EXPECT_EQ(cluster.scheduler.reason(long_one), "would delay gang 2, which is ahead of it");
}

// Other actors may use a node's free resources, except those that the first gang needs.
TEST(SchedulerTest, ResourcesAreHeldForTheFirstGang) {
  Cluster cluster;
  cluster.add(amounts(8, 8), 2);
  for (int i = 0; i < 2; ++i) cluster.submit({amounts(1, 5)});
  cluster.decide();
  cluster.submit({amounts(2, 6)});
  cluster.decide();
  ASSERT_EQ(cluster.scheduler.held().size(), 1u);
  EXPECT_EQ(cluster.scheduler.held()[0].wanted,
            amounts(1, 1));  // The gang that runs there will free the rest.
  cluster.scheduler.ended({3}, cluster.now);
  cluster.decide();
  EXPECT_TRUE(cluster.scheduler.held().empty());
}

// On each host, work of equal priority uses six GPUs, so preemption would free only two.
TEST(SchedulerTest, NothingIsPreemptedIfThatWouldNotHelp) {
  Cluster cluster;
  cluster.add(amounts(0, 8), 4);
  auto ask = [&](double gpus, std::int32_t priority) {
    Demand one = cluster.demand({amounts(0, gpus)});
    one.preemptible = true;
    one.priority = priority;
    return one;
  };
  for (std::uint64_t node = 1; node <= 4; ++node) {
    for (int i = 0; i < 8; ++i) cluster.run_on(ask(1, i < 6 ? 10 : 0), {node});
  }
  GangId whole = cluster.submit(ask(8, 10));
  EXPECT_TRUE(cluster.decide().preempt.empty());
  EXPECT_EQ(cluster.scheduler.reason(whole), "next in line; waiting for gpu 8 to become free");
  cluster.scheduler.ended(whole, cluster.now);
  cluster.submit(ask(2, 10));  // Preemption helps this gang.
  EXPECT_EQ(cluster.decide().preempt.size(), 2u);
}

TEST(SchedulerTest, TheCheapestGangsArePreemptedAndTheirResourcesHeld) {
  Cluster cluster;
  cluster.add(amounts(0, 4), 3);
  auto old = [&](std::int32_t priority) {
    Demand one = cluster.demand({amounts(0, 4)});
    one.preemptible = true;
    one.priority = priority;
    one.notice = 30'000;
    cluster.submit(one);
    cluster.decide();
    cluster.now += 60'000;
  };
  old(1);
  old(0);
  old(0);  // It has done the least work.
  Demand urgent = cluster.demand({amounts(0, 3)});
  urgent.priority = 2;
  GangId asks = cluster.submit(urgent);
  auto decisions = cluster.decide();
  ASSERT_EQ(decisions.preempt.size(), 1u);
  EXPECT_EQ(decisions.preempt[0].victim, GangId{3});
  EXPECT_EQ(decisions.preempt[0].in_favor_of, asks);
  EXPECT_EQ(decisions.preempt[0].leave_by, cluster.now + 30'000);
  EXPECT_EQ(cluster.scheduler.reason(asks),
            "next in line; waiting for preempted work to save its state and exit");
  EXPECT_TRUE(cluster.decide().preempt.empty());  // A preemption is ordered only once.
  // Meanwhile, two gangs are submitted: one that would fit, and one in the victim's own queue.
  cluster.submit({amounts(0, 4)});
  cluster.now += 10'000;
  cluster.yield({3});
  EXPECT_EQ(cluster.started(), (Ids{4}));
  cluster.end({1});
  EXPECT_EQ(cluster.started(), (Ids{3}));  // It keeps its position in the queue.
}

// The preemption for the first gang frees enough for the second too.
TEST(SchedulerTest, PreemptsNoMoreGangsThanNeeded) {
  Cluster cluster;
  cluster.add(amounts(0, 8), 2);
  for (int i = 0; i < 2; ++i) {
    Demand old = cluster.demand({amounts(0, 8)});
    old.preemptible = true;
    old.notice = 5000;
    cluster.submit(old);
  }
  cluster.decide();
  for (int i = 0; i < 2; ++i) {
    Demand urgent = cluster.demand({amounts(0, 4)});
    urgent.priority = 1;
    cluster.submit(urgent);
  }
  auto decisions = cluster.decide();
  ASSERT_EQ(decisions.preempt.size(), 1u);
  cluster.yield(decisions.preempt[0].victim);
  EXPECT_EQ(cluster.started(), (Ids{3, 4}));
}

TEST(SchedulerTest, QuotasAreReclaimedFromBorrowers) {
  Cluster cluster;
  cluster.add(amounts(0, 8));
  cluster.scheduler.configure(
      {{{.name = "owner", .quota = amounts(0, 4)}, {.name = "guest", .quota = amounts(0, 2)}}, 0},
      cluster.now);
  for (int i = 0; i < 4; ++i) {
    Demand two = cluster.demand({amounts(0, 2)}, "guest");
    two.preemptible = true;
    two.priority = 9;
    cluster.submit(two);
  }
  EXPECT_EQ(cluster.started().size(), 4u);
  cluster.submit({amounts(0, 4)}, "owner");
  auto decisions = cluster.decide();
  EXPECT_EQ(decisions.preempt.size(), 2u);
  for (const Preempt& preempt : decisions.preempt) cluster.yield(preempt.victim);
  EXPECT_EQ(cluster.started(), (Ids{5}));
  cluster.submit({amounts(0, 4)}, "owner");  // beyond its quota
  EXPECT_TRUE(cluster.decide().preempt.empty());
}

TEST(SchedulerTest, AnInfeasibleGangBlocksNoOtherGang) {
  Cluster cluster;
  cluster.add(amounts(0, 8), 2);
  GangId huge = cluster.submit({amounts(0, 9)});
  cluster.submit({amounts(0, 8)});
  EXPECT_EQ(cluster.started(), (Ids{2}));
  EXPECT_EQ(cluster.scheduler.reason(huge), "the cluster cannot fit gpu 9 even when idle");
  cluster.add(amounts(0, 16));
  EXPECT_EQ(cluster.started(), (Ids{1}));
}

TEST(SchedulerTest, ARestartKeepsRunningAndPendingGangs) {
  Cluster cluster;
  cluster.add(amounts(0, 8));
  Demand first = cluster.demand({amounts(0, 8)}), second = cluster.demand({amounts(0, 8)});
  cluster.submit(second);
  cluster.submit(first);
  EXPECT_EQ(cluster.started(), (Ids{1}));
  Scheduler again;
  again.submit(second, cluster.now + 5);
  again.submit(first, cluster.now + 5);
  again.started(first.id, cluster.running[first.id], cluster.now);
  EXPECT_EQ(again.check(), "");
  Decisions decisions;
  again.decide({{{1}, &cluster.at({1}), 0}}, cluster.now + 5, decisions);
  EXPECT_TRUE(decisions.start.empty());
  EXPECT_EQ(again.reason(second.id), "next in line; waiting for gpu 8 to become free");
}

// With exact estimates, a gang starts no later than its predicted start time.
TEST(SchedulerTest, ReservationsAreKept) {
  std::mt19937 random(5);
  int kept = 0;
  for (int round = 0; round < 40; ++round) {
    Cluster cluster(Policy::backfill);
    cluster.add(amounts(0, 4), 1 + round % 4);
    std::map<GangId, Time> ends, lengths, promised;
    for (int step = 0; step < 150; ++step) {
      if (random() % 2 == 0) {
        auto width = static_cast<double>(1 + random() % 4);
        Demand asked = cluster.demand(
            std::vector(1 + random() % static_cast<unsigned>(1 + round % 4), amounts(0, width)));
        asked.estimate = lengths[asked.id] = static_cast<Time>(1 + random() % 20) * 1000;
        cluster.submit(asked);
      }
      for (const Start& start : cluster.decide().start) {
        ends[start.gang] = cluster.now + lengths[start.gang];
        if (auto promise = promised.find(start.gang); promise != promised.end()) {
          EXPECT_LE(cluster.now, promise->second) << "round " << round;
          ++kept;
        }
      }
      if (auto first = cluster.scheduler.next_start()) promised.emplace(first->gang, first->at);
      cluster.now += 1000;
      for (auto at = ends.begin(); at != ends.end();) {
        if (at->second > cluster.now) {
          ++at;
          continue;
        }
        cluster.end(at->first);
        at = ends.erase(at);
      }
    }
  }
  EXPECT_GT(kept, 500);
}

}  // namespace
}  // namespace troupe::gcs
