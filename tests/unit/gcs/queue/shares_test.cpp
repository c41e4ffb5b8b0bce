// The order of queues: shares, quotas, limits and past usage.
#include <algorithm>
#include <random>

#include "tests/unit/gcs/queue/cluster.h"

namespace troupe::gcs {
namespace {

QueueTree tree_of(std::vector<Queue> queues, Time half_life = 0) { return {std::move(queues), half_life}; }

std::map<std::string, std::size_t> running(const Scheduler& scheduler) {
  std::map<std::string, std::size_t> count;
  for (const QueueView& queue : scheduler.queues()) {
    if (queue.running > 0) count[queue.name] = queue.running;
  }
  return count;
}

using ShareCount = std::map<std::string, std::size_t>;

// The example of Ghodsi et al., "Dominant Resource Fairness", NSDI 2011.
TEST(SharesTest, DominantSharesAreEqual) {
  Cluster cluster;
  auto with_memory = [](double cpu, double memory) {
    Resources all = amounts(cpu);
    (void)all.set("memory", memory * 1e9);
    return all;
  };
  cluster.add(with_memory(9, 18));
  cluster.scheduler.configure(tree_of({{.name = "a"}, {.name = "b"}}), cluster.now);
  for (int i = 0; i < 10; ++i) {
    cluster.submit({with_memory(1, 4)}, "a");
    cluster.submit({with_memory(3, 1)}, "b");
  }
  cluster.decide();
  EXPECT_EQ(running(cluster.scheduler), (ShareCount{{"a", 3}, {"b", 2}}));
}

TEST(SharesTest, WeightsApplyAmongSiblings) {
  Cluster cluster;
  cluster.add(amounts(0, 8), 3);
  cluster.scheduler.configure(tree_of({{.name = "vision", .weight = 2},
                                       {.name = "speech"},
                                       {.name = "training", .parent = "vision"},
                                       {.name = "tests", .parent = "vision", .weight = 3}}),
                              cluster.now);
  for (int i = 0; i < 30; ++i) {
    for (const char* queue : {"speech", "training", "tests"}) cluster.submit({amounts(0, 1)}, queue);
  }
  cluster.decide();
  EXPECT_EQ(running(cluster.scheduler),
            (ShareCount{{"vision", 16}, {"speech", 8}, {"training", 4}, {"tests", 12}}));
  EXPECT_EQ(cluster.scheduler.queues()[1].name, "training");
}

TEST(SharesTest, LimitsAreEnforcedAndQuotasAreLent) {
  Cluster cluster;
  cluster.add(amounts(0, 8));
  cluster.scheduler.configure(tree_of({{.name = "a", .quota = amounts(0, 6)},
                                       {.name = "b", .limit = amounts(0, 5)},
                                       {.name = "c", .quota = amounts(0, 2), .borrows = false}}),
                              cluster.now);
  std::vector<GangId> of_b, of_c;
  for (int i = 0; i < 8; ++i) of_b.push_back(cluster.submit({amounts(0, 1)}, "b"));
  for (int i = 0; i < 8; ++i) of_c.push_back(cluster.submit({amounts(0, 1)}, "c"));
  cluster.decide();
  EXPECT_EQ(running(cluster.scheduler), (ShareCount{{"b", 5}, {"c", 2}}));
  EXPECT_EQ(cluster.scheduler.reason(of_b[5]), "queue b has reached its limit");
  // A queue within its quota is served before borrowers, whatever their shares.
  for (int i = 0; i < 8; ++i) cluster.submit({amounts(0, 1)}, "a");
  for (int i = 0; i < 3; ++i) cluster.end(of_b[static_cast<std::size_t>(i)]);
  cluster.decide();
  EXPECT_EQ(running(cluster.scheduler), (ShareCount{{"a", 4}, {"b", 2}, {"c", 2}}));
  auto too_much = cluster.scheduler.check_demand(cluster.demand({6, amounts(0, 1)}, "b"));
  ASSERT_FALSE(too_much);
  EXPECT_EQ(too_much.error().message,
            "the request for gpu 6 exceeds the limit of queue b; see `troupe queue list`");
}

TEST(SharesTest, PastUsageCountsAndDecays) {
  constexpr Time kHour = 3'600'000;
  for (Time pause : {kHour / 60, 20 * kHour}) {
    Cluster cluster;
    cluster.add(amounts(0, 8));
    cluster.scheduler.configure(tree_of({{.name = "busy"}, {.name = "late"}}, kHour), cluster.now);
    GangId whole = cluster.submit({amounts(0, 8)}, "busy");
    cluster.decide();
    cluster.now += 5 * kHour;
    cluster.decide();
    cluster.end(whole);
    cluster.decide();
    cluster.now += pause;
    for (int i = 0; i < 16; ++i) cluster.submit({amounts(0, 1)}, i % 2 == 0 ? "busy" : "late");
    cluster.decide();
    auto count = running(cluster.scheduler);
    if (pause < kHour)
      EXPECT_EQ(count, (ShareCount{{"late", 8}}));
    else
      EXPECT_EQ(count, (ShareCount{{"busy", 4}, {"late", 4}}));
  }
}

// While all queues have pending work, each gets its weighted share to within one gang.
TEST(SharesTest, RandomTracesGetFairShares) {
  std::mt19937 random(11);
  int compared = 0;
  for (int round = 0; round < 20; ++round) {
    Cluster cluster;
    cluster.add(amounts(0, 64));
    std::vector<Queue> queues;
    double weights = 0;
    for (int i = 0; i < 4; ++i) {
      queues.push_back({.name = "q" + std::to_string(i), .weight = 1.0 + random() % 4});
      weights += queues.back().weight;
    }
    cluster.scheduler.configure(tree_of(queues), cluster.now);
    std::size_t width = 1 + random() % 3;
    auto fill = [&] {
      for (const QueueView& view : cluster.scheduler.queues()) {
        for (std::size_t i = view.waiting; i < 70 && view.name != kDefaultQueue; ++i)
          cluster.submit({amounts(0, static_cast<double>(width))}, view.name);
      }
    };
    for (int step = 0; step < 60; ++step) {
      fill();
      cluster.decide();
      for (const QueueView& view : cluster.scheduler.queues()) {
        if (view.name == kDefaultQueue) continue;
        double gang = static_cast<double>(width) + 1e-6, used = view.used.amount("gpu");
        double fair = static_cast<double>(64 - 64 % width) / weights;  // for a weight of one
        EXPECT_NEAR(used / view.weight, fair, gang) << view.name;
        EXPECT_LE(used, fair * view.weight + gang) << view.name;
        ++compared;
      }
      cluster.now += 1000;
      std::vector<GangId> ends;
      for (const auto& [id, places] : cluster.running) {
        if (random() % 5 == 0) ends.push_back(id);
      }
      for (GangId id : ends) cluster.end(id);
    }
  }
  EXPECT_EQ(compared, 20 * 60 * 4);
}

TEST(SharesTest, InvalidQueueTreesAreRejected) {
  auto error_of = [](std::vector<Queue> queues) {
    auto checked = check_queues({std::move(queues)});
    return checked ? "" : checked.error().message;
  };
  EXPECT_EQ(error_of({{.name = "a"}, {.name = "b", .parent = "a"}}), "");
  EXPECT_EQ(error_of({{.name = "a"}, {.name = "a"}}), "queue a: the name is used more than once");
  EXPECT_EQ(error_of({{.name = "a", .parent = "x"}}), "queue a: parent queue x not found");
  EXPECT_EQ(error_of({{.name = "a", .parent = "b"}, {.name = "b", .parent = "a"}}),
            "queue a: it is its own ancestor");
  EXPECT_EQ(error_of({{.name = "a", .weight = 0}}), "queue a: weight must be finite and > 0, got 0");
  EXPECT_EQ(error_of({{.name = "a", .quota = amounts(0, 3), .limit = amounts(0, 2)}}),
            "queue a: the quota of gpu exceeds the limit");
}

}  // namespace
}  // namespace troupe::gcs
