// The detection of stragglers and of late checkpoints and steps.
#include <gtest/gtest.h>

#include <random>

#include "actors/train/policy/invariants.h"
#include "actors/train/policy/straggler_detector.h"

namespace troupe::train {
namespace {

// Each rank's time varies by 3% between step ranges, and is doubled in one range of 50.
std::vector<double> noisy_times(std::mt19937& random, std::size_t ranks) {
  std::vector<double> seconds(ranks);
  for (double& time : seconds)
    time = std::normal_distribution(1.0, 0.03)(random) * (random() % 50 == 0 ? 2 : 1);
  return seconds;
}

TEST(TrainStragglers, ARankThatIsThirtyPercentSlowerIsNamed) {
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    std::size_t ranks = 2 + random() % 15;
    std::size_t culprit = random() % ranks;
    StragglerDetector slowest;
    std::optional<Straggler> slow;
    for (int stretch = 0; stretch < 120 && !slow; ++stretch) {
      std::vector<double> seconds = noisy_times(random, ranks);
      seconds[culprit] *= 1.3;
      slow = slowest.observe(seconds);
    }
    EXPECT_EQ(slow.value_or(Straggler{ranks}).rank, culprit) << "seed " << seed;
  }
}

TEST(TrainStragglers, HealthyRanksRaiseNoAlert) {
  std::mt19937 random(1);
  StragglerDetector slowest;
  for (int step = 0; step < 10'000; ++step) ASSERT_FALSE(slowest.observe(noisy_times(random, 8))) << step;
}

TEST(TrainInvariants, ACheckpointIsOverdueAfterThreeIntervals) {
  Settings settings;
  EXPECT_EQ(describe_overdue_checkpoint(settings, {0, 1000, 1'000'000, 10}), "");
  settings.folder = "run";
  EXPECT_EQ(describe_overdue_checkpoint(settings, {0, 1000, 90'000, 10'000}), "");
  EXPECT_NE(describe_overdue_checkpoint(settings, {0, 1000, 91'000, 10'000}), "");
  EXPECT_EQ(describe_overdue_checkpoint(settings, {0, 2, 1'000'000, 10'000}), "");
  settings.checkpoint_every_steps = 10;
  EXPECT_EQ(describe_overdue_checkpoint(settings, {10, 39, 1'000'000, 10}), "");
  EXPECT_NE(describe_overdue_checkpoint(settings, {10, 40, 0, 10}), "");
}

TEST(TrainInvariants, LongStepsAreNotAStall) {
  EXPECT_NE(describe_stall(1000, 7, 1000, 10), "");
  EXPECT_EQ(describe_stall(1000, 7, 4000, 900), "");
  EXPECT_EQ(describe_stall(0, 7, 1'000'000, 10), "");
}

}  // namespace
}  // namespace troupe::train
