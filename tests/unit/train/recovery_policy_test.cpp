// The decisions about batches, sharded state and hung ranks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "actors/train/policy/batches.h"
#include "actors/train/policy/hang_detector.h"
#include "actors/train/policy/schedule.h"
#include "actors/train/policy/setting_list.h"
#include "actors/train/policy/shards.h"
#include "actors/train/policy/training_loop.h"

namespace troupe::train {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

std::vector<std::uint32_t> batch_sizes(const Settings& settings, std::uint64_t samples,
                                       std::uint64_t step = 0, std::uint64_t position = 0) {
  std::vector<std::uint32_t> sizes;
  for (std::uint64_t steps = total_steps(settings, samples, step, position); step < steps; ++step) {
    detail::StepPlan plan = plan_step(settings, samples, step, steps, position);
    sizes.push_back(plan.size);
    position = plan.position + plan.size;
  }
  return sizes;
}

TEST(TrainBatches, EpochsReadEachSampleOnce) {
  Settings settings;
  settings.epochs = 2;
  settings.batch = 6;
  EXPECT_THAT(batch_sizes(settings, 10), ElementsAre(6, 6, 6, 2));
  settings.epochs = 3;
  EXPECT_THAT(batch_sizes(settings, 10, 4, 20), ElementsAre(6, 4)) << "a finished run that is extended";
  settings.epochs = 2;
  settings.selects_averaging = true;
  EXPECT_THAT(batch_sizes(settings, 10), ElementsAre(6, 6, 6, 6)) << "fixed shards keep their results";
  settings.averaging = Averaging::fast;
  settings.uses_torch_engine = true;
  EXPECT_THAT(batch_sizes(settings, 10), ElementsAre(6, 4, 6, 4));
  settings.drop_last = true;
  EXPECT_THAT(batch_sizes(settings, 10), ElementsAre(6, 6));
}

TEST(TrainBatches, AResumeAfterOtherBatchesFinishesTheEpochs) {
  Settings settings;
  settings.uses_torch_engine = true;
  settings.epochs = 2;
  settings.batch = 8;
  EXPECT_THAT(batch_sizes(settings, 10, 6, 12), ElementsAre(8)) << "after six batches of 2";
  EXPECT_THAT(batch_sizes(settings, 10, 3, 6), ElementsAre(4, 8, 2));
  EXPECT_THAT(batch_sizes(settings, 10, 15, 30), IsEmpty()) << "after more epochs";
  settings.batch = 4;
  EXPECT_THAT(batch_sizes(settings, 10, 1, 9), ElementsAre(1, 4, 4, 2)) << "after a batch of 9";
  settings.drop_last = true;
  EXPECT_THAT(batch_sizes(settings, 10, 1, 9), ElementsAre(4, 4));
}

TEST(TrainBatches, SkippedBatchesDoNotChangeTheNumberOfSteps) {
  Settings settings;
  settings.uses_torch_engine = true;
  settings.epochs = 2;
  settings.batch = 4;
  for (bool drops_last : {false, true}) {
    settings.drop_last = drops_last;
    std::uint64_t steps = total_steps(settings, 10, 0, 0);
    std::uint64_t position = 0;
    for (std::uint64_t skipped = 0; skipped < 30; ++skipped) {
      EXPECT_EQ(batches_between(settings, 10, 0, position), skipped);
      EXPECT_EQ(total_steps(settings, 10, 0, position, skipped), steps);
      detail::StepPlan plan = plan_step(settings, 10, 0, steps, position);
      position = plan.position + plan.size;
    }
  }
}

TEST(TrainBatches, MicroBatchesCoverEveryBatchWithinTheirSize) {
  Settings settings;
  settings.batch = 24;
  for (std::uint32_t ranks = 1; ranks <= 5; ++ranks) {
    for (settings.pieces = 1; settings.pieces <= 7; ++settings.pieces) {
      for (std::uint32_t size = 1; size <= settings.batch; ++size) {
        detail::StepPlan plan{1, 1000, 3, 70, size};
        std::size_t limit = (settings.batch + ranks * settings.pieces - 1) / (ranks * settings.pieces);
        std::vector<std::uint64_t> samples;
        detail::Topology topology;
        topology.ranks = ranks;
        std::size_t count = detail::micro_batches_of(plan, settings, topology).size();
        for (; topology.rank < ranks; ++topology.rank) {
          std::vector<Batch> batches = detail::micro_batches_of(plan, settings, topology);
          ASSERT_EQ(batches.size(), count);
          for (const Batch& batch : batches) {
            ASSERT_LE(batch.samples.size(), limit);
            ASSERT_FALSE(batch.samples.size() == 1 && size > 1 && limit > 2) << "BatchNorm needs two samples";
            samples.insert(samples.end(), batch.samples.begin(), batch.samples.end());
          }
        }
        ASSERT_EQ(samples, detail::part_of_batch(plan, 0, 1).samples);
      }
    }
  }
}

const std::vector<StateTensor> kTensors = {{"weight", {3, 4}, DType::f32, TensorRole::parameter}};

RankShards shard_holding(std::uint64_t step, std::uint32_t shard, std::uint32_t shards,
                         std::uint64_t checksum = 0) {
  return {true, {step}, shard, shards, {0, checksum}, {{0, std::int64_t{12} * shard / shards, 12 / shards}}};
}

TEST(TrainShards, TheHighestStepWithAllShardsWins) {
  std::vector<RankShards> rank_shards = {
      shard_holding(8, 0, 2), {}, shard_holding(7, 0, 2), shard_holding(7, 1, 2)};
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {}).ranks, ElementsAre(2, 3));
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {.min_step = 8}).ranks, IsEmpty());
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {.min_lineage = 1}).ranks, IsEmpty());
  rank_shards[3].cursor.step = 8;
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {}).ranks, ElementsAre(0, 3));
}

TEST(TrainShards, ReplicasOfAShardVote) {
  std::vector<RankShards> rank_shards = {shard_holding(5, 0, 2, 1), shard_holding(5, 1, 2, 7),
                                         shard_holding(5, 0, 2, 2), shard_holding(5, 1, 2, 7)};
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {}).ranks, IsEmpty());
  EXPECT_TRUE(choose_sources(rank_shards, kTensors, {}).has_tie);
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {.breaks_ties = true}).ranks, ElementsAre(0, 1, 3));
  rank_shards.push_back(shard_holding(5, 0, 2, 2));
  EXPECT_THAT(choose_sources(rank_shards, kTensors, {}).ranks, ElementsAre(1, 2, 3, 4));
}

TEST(TrainShards, TransfersReshard) {
  auto transfers = plan_transfers({{{0, 0, 6}}, {{0, 6, 6}}}, {{{0, 0, 4}}, {{0, 4, 4}}, {{0, 8, 4}}});
  EXPECT_THAT(transfers, ElementsAre(Transfer{0, 0, {0, 0, 4}}, Transfer{1, 1, {0, 6, 2}},
                                     Transfer{0, 1, {0, 4, 2}}, Transfer{1, 2, {0, 8, 4}}));
  EXPECT_THROW(plan_transfers({{{0, 0, 6}}}, {{{0, 0, 7}}}), Failure);
}

TEST(TrainShards, ShardGroupsAreEqualOrAbsent) {
  EXPECT_THAT(assign_shard_groups({"a", "b", "a", "b"}, 0), ElementsAre(0, 1, 0, 1));
  EXPECT_THAT(assign_shard_groups({"a", "a", "a", "a"}, 2), ElementsAre(0, 0, 1, 1));
  EXPECT_THAT(assign_shard_groups({"a", "a", "b"}, 0), IsEmpty());
  EXPECT_THAT(assign_shard_groups({"a", "a", "a"}, 2), IsEmpty());
}

TEST(TrainHangs, ByDefaultOnlyARankThatOthersWaitForIsHung) {
  HangDetector detector({}, HangDetector::Call::steps, 0);
  EXPECT_FALSE(detector.is_hung(1'800'000));
  EXPECT_TRUE(detector.is_hung(HangDetector::kMaxSilence));
  detector.answered(1'000, false);
  EXPECT_FALSE(detector.is_hung(300'000)) << "a peer has died, and this rank may still be computing";
  detector.answered(2'000, true);
  EXPECT_TRUE(detector.is_hung(2'000 + HangDetector::kGrace));
}

TEST(TrainHangs, AStepTimeoutDoesNotLimitAnEvaluation) {
  Settings settings;
  settings.step_timeout_ms = 10'000;
  EXPECT_TRUE(HangDetector(settings, HangDetector::Call::steps, 0).is_hung(15'000));
  HangDetector evaluation(settings, HangDetector::Call::other, 0);
  evaluation.answered(1, false);
  EXPECT_FALSE(evaluation.is_hung(600'000));
}

TEST(TrainSpikes, NoiseAroundZeroIsNotASpike) {
  LossHistory around_zero;
  LossHistory positive;
  for (int step = 0; step < 200; ++step) {
    double loss = 0.0001 + 0.01 * std::sin(step);
    EXPECT_FALSE(around_zero.is_spike(loss, 5));
    around_zero.add(loss);
    positive.add(2);
  }
  EXPECT_TRUE(around_zero.is_spike(1, 5));
  EXPECT_FALSE(positive.is_spike(9.9, 5));
  EXPECT_TRUE(positive.is_spike(10.1, 5));
}

TEST(TrainingLoop, CheckpointsAreSavedAtTheirSteps) {
  Settings settings;
  settings.steps = 10;
  settings.folder = "run";
  settings.checkpoint_every_steps = 4;
  TrainingLoop loop(settings, 0);
  loop.formed(0, 100);
  std::vector<std::uint64_t> saved;
  for (TrainingLoop::Time now = 0; !loop.is_over(); now += 1'000'000) {
    if (loop.next(now).saves) saved.push_back(loop.step());
    loop.reached(loop.step() + 1, 0);
  }
  EXPECT_THAT(saved, ElementsAre(0, 4, 8));
}

TEST(TrainSchedule, DecaysToTheMinimum) {
  Settings settings;
  settings.rate = 1;
  settings.min_lr = 0.1;
  settings.schedule = Schedule::cosine;
  EXPECT_NEAR(rate_at(settings, 50, 100), 0.55, 1e-12);
  EXPECT_NEAR(rate_at(settings, 100, 100), 0.1, 1e-12);
}

TEST(TrainSettings, ChangesAreNamed) {
  Settings changed;
  changed.rate = 0.1;
  EXPECT_THAT(
      describe_changes(list_settings({}, 1000, false), list_settings(changed, 777, false)),
      ElementsAre("dataset size changed from 1000 to 777", "learning rate changed from 0.001 to 0.1"));
}

}  // namespace
}  // namespace troupe::train
