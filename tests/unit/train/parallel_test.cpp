// The mesh, the schedules of pipelines, the FlexSP planner and column blocks.
#include "troupe/parallel.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <random>
#include <set>

#include "actors/train/checkpoint/column_blocks.h"
#include "actors/train/checkpoint/manifest.h"
#include "actors/train/policy/training_loop.h"
#include "troupe/errors.h"
#include "troupe/flexsp.h"

namespace troupe::train {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(Mesh, TensorRanksAreNeighborsAndExpertsSpanDataAndContext) {
  ParallelLayout layout{.tensor = 2, .pipeline = 2, .context = 2, .expert = 4};
  ASSERT_EQ(find_layout_problem(layout, 16), "");
  MeshPosition position = position_of(layout, 16, 13);
  EXPECT_THAT(
      (std::vector{position.pipeline, position.data, position.context, position.tensor, position.expert}),
      ElementsAre(1, 1, 0, 1, 2));
  EXPECT_THAT(split_evenly(18, 4, 3), ElementsAre(0, 6, 12, 15, 18));
}

TEST(Mesh, ImpossibleLayoutsGetTheirReason) {
  EXPECT_THAT(find_layout_problem({.tensor = 2, .pipeline = 2}, 6),
              HasSubstr("multiple of tensor 2 x pipeline 2"));
  EXPECT_THAT(find_layout_problem({.tensor = 2, .expert = 4}, 4), HasSubstr("expert must divide"));
  EXPECT_THAT(find_layout_problem({.stages_per_rank = 2}, 4), HasSubstr("requires a pipeline"));
  EXPECT_THAT(find_layout_problem({.tensor = 0}, 4), HasSubstr("tensor must be from 1"));
}

// Runs a schedule in which every transfer blocks both ranks until both have reached it. Returns the time,
// with 1 for a forward pass and 2 for a backward pass.
double run_with_blocking_transfers(const ParallelLayout& layout, std::uint32_t micro_batches) {
  PipelineSchedule schedule = pipeline_schedule(layout, micro_batches);
  std::vector<std::size_t> next(layout.pipeline);
  std::vector<double> clocks(layout.pipeline);
  std::set<PipelinePass> done;
  std::set<PipelinePass> arrived;
  auto try_action = [&](std::uint32_t rank) {
    const PipelineAction& action = schedule[rank][next[rank]];
    const PipelinePass& pass = action.pass;
    if (action.kind == PipelineAction::Kind::compute) {
      EXPECT_EQ(pass.stage % layout.pipeline, rank);
      EXPECT_TRUE(arrived.contains(pass) || pass.stage == (pass.is_forward ? 0 : layout.stages() - 1));
      EXPECT_TRUE(pass.is_forward || done.contains({true, pass.stage, pass.micro_batch}));
      EXPECT_TRUE(done.insert(pass).second);
      clocks[rank] += pass.is_forward ? 1 : 2;
      return true;
    }
    if (action.kind != PipelineAction::Kind::send) return false;
    const PipelineAction& other = schedule[action.peer].at(next[action.peer]);
    if (other.kind != PipelineAction::Kind::receive || other.peer != rank) return false;
    EXPECT_TRUE(done.contains(pass));
    EXPECT_EQ(other.pass, (PipelinePass{pass.is_forward, pass.is_forward ? pass.stage + 1 : pass.stage - 1,
                                        pass.micro_batch}));
    arrived.insert(other.pass);
    clocks[rank] = clocks[action.peer] = std::max(clocks[rank], clocks[action.peer]);
    ++next[action.peer];
    return true;
  };
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (std::uint32_t rank = 0; rank < layout.pipeline; ++rank) {
      for (; next[rank] < schedule[rank].size() && try_action(rank); ++next[rank]) has_moved = true;
    }
  }
  EXPECT_EQ(done.size(), 2 * layout.stages() * micro_batches) << "a deadlock";
  return std::ranges::max(clocks);
}

TEST(PipelineSchedules, NeverDeadlockAndHaveTheBubbleOfTheFormula) {
  for (std::uint32_t ranks = 2; ranks <= 8; ++ranks) {
    for (std::uint32_t chunks = 1; chunks <= 4; ++chunks) {
      for (std::uint32_t micro_batches = 1; micro_batches <= 32; ++micro_batches) {
        SCOPED_TRACE(testing::Message()
                     << ranks << " ranks, " << chunks << " chunks, " << micro_batches << " micro-batches");
        double time =
            run_with_blocking_transfers({.pipeline = ranks, .stages_per_rank = chunks}, micro_batches);
        if (chunks > 1 && micro_batches % ranks != 0) continue;
        EXPECT_NEAR(time / (3.0 * chunks * micro_batches) - 1, (ranks - 1.0) / (chunks * micro_batches),
                    1e-12);
      }
    }
  }
  EXPECT_EQ(run_with_blocking_transfers({.pipeline = 8}, 32) / (3 * 32) - 1, 0.21875);
}

TEST(PipelineSchedules, AStageHoldsOnlyOneMicroBatchForEachLaterStage) {
  for (std::uint32_t rank = 0; rank < 4; ++rank) {
    int held = 0;
    int max = 0;
    for (const PipelinePass& pass : pipeline_order({.pipeline = 4}, rank, 16)) {
      held += pass.is_forward ? 1 : -1;
      max = std::max(max, held);
    }
    EXPECT_EQ(max, 4 - rank);
  }
}

// Groups of more than 8 ranks cross a slow link.
SequenceCostModel costs_up_to(std::uint32_t ranks) {
  SequenceCostModel costs{5e-6, 0.2, 100, 4000};
  for (std::uint32_t size = 1; size <= ranks; size *= 2)
    costs.communication_ms[size] = size == 1 ? 0 : size <= 8 ? 0.02 : 0.3;
  return costs;
}

TEST(Flexsp, PlacesEachSequenceOnceInAlignedGroupsThatHoldIt) {
  std::mt19937 generator(1);
  std::lognormal_distribution<double> tail(6.5, 1.3);
  for (std::uint32_t ranks : {1, 4, 6, 64, 100, 256}) {
    SequenceCostModel costs = costs_up_to(ranks);
    std::vector<std::int64_t> lengths = {costs.communication_ms.rbegin()->first * costs.tokens_per_rank};
    while (lengths.size() < 100)
      lengths.push_back(std::min(static_cast<std::int64_t>(tail(generator)), lengths.front()));
    std::vector<int> uses(lengths.size());
    for (const std::vector<SequenceGroup>& groups :
         plan_flexible_groups(lengths, ranks, costs).micro_batches) {
      std::uint32_t next_rank = 0;
      for (const SequenceGroup& group : groups) {
        EXPECT_EQ(group.first_rank, std::exchange(next_rank, next_rank + group.ranks));
        EXPECT_EQ(group.first_rank % group.ranks, 0);
        std::int64_t tokens = 0;
        for (std::uint32_t sequence : group.sequences) {
          ++uses[sequence];
          tokens += lengths[sequence];
        }
        EXPECT_LE(tokens, group.ranks * costs.tokens_per_rank);
      }
      EXPECT_EQ(next_rank, ranks);
    }
    EXPECT_THAT(uses, testing::Each(1));
  }
}

TEST(Flexsp, ALongSequenceGetsALargeGroupAndShortOnesAvoidCommunication) {
  SequenceCostModel costs{0, 1, 10, 100, {{1, 0}, {2, 1}, {4, 3}}};
  std::vector<std::int64_t> lengths = {100, 200, 100};
  SequencePlan plan = plan_flexible_groups(lengths, 4, costs);
  ASSERT_EQ(plan.micro_batches.size(), 1);
  EXPECT_EQ(plan.micro_batches[0][0].ranks, 2);
  EXPECT_THAT(plan.micro_batches[0][0].sequences, ElementsAre(1));
  EXPECT_EQ(plan.ms, 200 * (1 + 1) / 2 + 10);
  EXPECT_EQ(plan_static_groups(lengths, 4, costs).ms, 400 * (1 + 3) / 4 + 2 * 10);
  EXPECT_THROW(plan_flexible_groups({401}, 4, costs), InvalidArgument);
}

TEST(ColumnBlocks, EveryRangeConvertsInBothDirections) {
  ColumnBlocks blocks{3, {0, 3, 5}};
  std::vector<float> row_major(15);
  std::iota(row_major.begin(), row_major.end(), 0.0F);
  std::vector<float> blocked = {0, 1, 2, 5, 6, 7, 10, 11, 12, 3, 4, 8, 9, 13, 14};
  auto part = [](const std::vector<float>& all, std::int64_t offset, std::int64_t count) {
    return std::vector(all.begin() + offset, all.begin() + offset + count);
  };
  auto reader = [&](const std::vector<float>& all) {
    return [&](std::int64_t offset, std::int64_t count) { return Tensor::from(part(all, offset, count)); };
  };
  for (std::int64_t offset = 0; offset < 15; ++offset) {
    for (std::int64_t count = 1; offset + count <= 15; ++count) {
      Tensor read = blocks.read_row_major(reader(blocked), offset, count);
      EXPECT_TRUE(std::ranges::equal(read.span<float>(), part(row_major, offset, count)));
      if (offset < 9 && offset + count > 9) continue;
      read = blocks.read_blocked(reader(row_major), offset, count);
      EXPECT_TRUE(std::ranges::equal(read.span<float>(), part(blocked, offset, count)));
    }
  }
}

TEST(ColumnBlocks, OnlyTheirManifestsGetTheNewVersion) {
  Manifest manifest;
  manifest.is_sharded = true;
  manifest.tensors = {{"weight", {3, 5}, {}}};
  EXPECT_THAT(manifest.to_text(), HasSubstr("troupe sharded checkpoint 1"));
  manifest.tensors[0].column_bounds = {0, 3, 5};
  EXPECT_THAT(manifest.to_text(), HasSubstr("troupe sharded checkpoint 2"));
  EXPECT_EQ(Manifest::parse(manifest.to_text()), manifest);
  manifest.tensors[0].column_bounds = {0, 3, 6};
  EXPECT_THROW(Manifest::parse(manifest.to_text()), InvalidArgument);
}

TEST(CheckpointInterval, FollowsYoung) { EXPECT_NEAR(best_checkpoint_interval(30, 2.5 * 3600), 735, 0.5); }

}  // namespace
}  // namespace troupe::train
