// The training policies, which are pure functions.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <random>

#include "actors/train/policy/schedule.h"
#include "actors/train/policy/straggler_detector.h"
#include "actors/train/policy/training_loop.h"
#include "actors/train/policy/tree.h"
#include "actors/train/policy/vote.h"
#include "troupe/order.h"

namespace troupe::train {
namespace {

TEST(TrainOrder, EachSampleAppearsOncePerEpoch) {
  for (std::uint64_t count : {1, 2, 3, 5, 64, 899, 1000}) {
    auto two = order::samples_between(7, 0, 2 * count, count);
    std::vector<std::uint64_t> all(count);
    std::iota(all.begin(), all.end(), 0);
    auto middle = two.begin() + static_cast<std::ptrdiff_t>(count);
    std::vector<std::uint64_t> first(two.begin(), middle), second(middle, two.end());
    EXPECT_TRUE(count < 10 || first != second);
    std::sort(first.begin(), first.end());
    std::sort(second.begin(), second.end());
    EXPECT_EQ(first, all);
    EXPECT_EQ(second, all);
  }
}

// A run that resumes from a checkpoint must continue in its original sample order.
TEST(TrainOrder, IsStableAcrossReleases) {
  EXPECT_EQ(order::samples_between(1, 0, 8, 899),
            (std::vector<std::uint64_t>{732, 56, 756, 826, 47, 640, 564, 885}));
}

TEST(TrainTree, IsBitwiseIdenticalForAnyNumberOfRanks) {
  constexpr std::size_t kWidth = 33;
  std::mt19937 random(1);
  for (std::uint32_t shards : {1U, 2U, 7U, 16U, 24U}) {
    std::vector<std::vector<float>> leaves(shards, std::vector<float>(kWidth));
    for (auto& leaf : leaves)
      for (float& one : leaf)
        one = std::ldexp(static_cast<float>(random()), -static_cast<int>(random() % 40));
    auto sum_of = [&](auto& self, Node node) -> std::vector<float> {
      if (node.is_leaf()) return leaves[node.begin];
      auto [left, right] = node.halves();
      auto sum = self(self, left), more = self(self, right);
      add(sum.data(), more.data(), kWidth);
      return sum;
    };
    auto expected = sum_of(sum_of, {0, shards});
    for (std::uint32_t ranks = 1; ranks <= shards; ++ranks) {
      std::vector<Node> nodes;
      std::vector<float> numbers;
      for (std::uint32_t rank = 0; rank < ranks; ++rank) {
        for (Node node : nodes_of(shards_of(rank, ranks, shards), shards)) {
          nodes.push_back(node);
          auto sum = sum_of(sum_of, node);
          numbers.insert(numbers.end(), sum.begin(), sum.end());
        }
      }
      sum_nodes(nodes, shards, numbers.data(), kWidth);
      numbers.resize(kWidth);
      EXPECT_EQ(numbers, expected) << ranks << " of " << shards;
    }
  }
}

TEST(TrainVote, ChoosesTheLatestStateThatMostRanksAgreeOn) {
  EXPECT_EQ(choose({{0, 5, true}, {0, 6, true}}), 0U);  // No step has run yet.
  EXPECT_EQ(choose({{0, 5, true}, {9, 1, true}, {8, 2, true}}), 1U);
  EXPECT_EQ(choose({{9, 1, true}, {9, 2, true}, {9, 2, true}}), 1U);
  EXPECT_EQ(choose({{9, 1, true}, {9, 2, true}}), std::nullopt);
  EXPECT_EQ(choose({{9, 1, false}, {4, 2, true}}), 1U);
  EXPECT_EQ(choose({{0, 1, false}, {0, 2, true}}), 1U);
  EXPECT_EQ(choose({{9, 1, false}}), std::nullopt);
}

TEST(TrainStragglers, OnlyARepeatedlySlowRankIsAStraggler) {
  StragglerDetector slowest;
  EXPECT_FALSE(slowest.observe({9}));
  for (int i = 0; i < 4; ++i) EXPECT_FALSE(slowest.observe({1, 2, 1.1}));
  EXPECT_FALSE(slowest.observe({1, 1.2, 1.1}));  // One normal time resets the count.
  for (int i = 0; i < 4; ++i) EXPECT_FALSE(slowest.observe({1, 2.2, 1.1}));
  EXPECT_EQ(slowest.observe({1, 2.2, 1.1}), (Straggler{1, 2.2 / 1.1}));
  EXPECT_FALSE(slowest.observe({3, 1, 1}));  // Another rank is slow.
}

TEST(TrainSchedule, TheLearningRateWarmsUpAndDecays) {
  Settings settings;
  settings.rate = 1;
  EXPECT_EQ(rate_at(settings, 50, 100), 1);
  settings.warm_up = 10;
  settings.schedule = Schedule::linear;
  EXPECT_DOUBLE_EQ(rate_at(settings, 0, 110), 0.1);
  EXPECT_DOUBLE_EQ(rate_at(settings, 9, 110), 1);
  EXPECT_DOUBLE_EQ(rate_at(settings, 60, 110), 0.5);
  settings.schedule = Schedule::cosine;
  EXPECT_DOUBLE_EQ(rate_at(settings, 10, 110), 1);
  EXPECT_NEAR(rate_at(settings, 60, 110), 0.5, 1e-12);
  EXPECT_NEAR(rate_at(settings, 109, 110), 0, 1e-3);
}

Settings with_directory() {
  Settings settings;
  settings.steps = 100;
  settings.folder = "x";
  return settings;
}

TEST(TrainingLoop, StepRangesEndAtEvaluations) {
  Settings settings;
  settings.epochs = 2;
  settings.batch = 10;
  settings.evaluate_every = 8;
  TrainingLoop loop(settings, 0);
  loop.formed(0, 99);  // samples: 198 in two epochs
  EXPECT_EQ(loop.steps(), 20U);
  EXPECT_EQ(loop.next(0).until, 8U);
  loop.reached(5, 0);
  EXPECT_FALSE(loop.evaluates());
  EXPECT_EQ(loop.next(0).until, 8U);
  loop.reached(8, 0);
  EXPECT_TRUE(loop.evaluates());
  EXPECT_EQ(loop.next(0).until, 16U);
  loop.reached(16, 0);
  EXPECT_EQ(loop.next(0).until, 20U);
  loop.reached(20, 0);
  EXPECT_TRUE(loop.is_over());
}

TEST(TrainingLoop, CostlierCheckpointsAreLessFrequent) {
  auto interval = [](TrainingLoop::Time cost, int failures) {
    TrainingLoop loop(with_directory(), 0);
    loop.formed(0, 1000);
    EXPECT_TRUE(loop.next(0).saves);  // The first checkpoint is saved immediately.
    EXPECT_FALSE(loop.next(1'000'000).saves) << "it is still being written";
    loop.reached(1, cost);
    loop.saved();
    for (int i = 0; i < failures; ++i) EXPECT_TRUE(loop.failed());
    TrainingLoop::Time now = 0;
    while (!loop.next(now).saves) now += 1000;
    return now;
  };
  EXPECT_LT(interval(100, 0), interval(10'000, 0));
  EXPECT_GT(interval(10'000, 0), interval(10'000, 5));
  EXPECT_NEAR(static_cast<double>(interval(1'000, 0)), 84'000, 2'000);  // √(2 · 1 s · 1 h)
}

TEST(TrainingLoop, OnlyConsecutiveFailuresStopTraining) {
  TrainingLoop loop(with_directory(), 0);
  loop.formed(0, 1000);
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 9; ++i) EXPECT_TRUE(loop.failed());
    loop.reached(loop.step() + 1, 0);
  }
  for (int i = 0; i < 9; ++i) EXPECT_TRUE(loop.failed());
  EXPECT_FALSE(loop.failed());
}

}  // namespace
}  // namespace troupe::train
