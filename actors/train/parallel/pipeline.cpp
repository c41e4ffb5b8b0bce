// The schedules of pipeline parallelism.
#include <algorithm>
#include <set>

#include "troupe/parallel.h"

namespace troupe::train {
namespace {

// Runs the passes in simulated time, in which a backward pass takes twice as long as a forward pass. A result
// is transferred as soon as neither of its two ranks computes, so no rank ever waits to send.
class PipelineSimulation {
 public:
  PipelineSimulation(const ParallelLayout& layout, std::uint32_t micro_batches)
      : layout_(layout), ranks_(layout.pipeline), schedule_(layout.pipeline) {
    for (std::uint32_t rank = 0; rank < layout.pipeline; ++rank)
      ranks_[rank].order = pipeline_order(layout, rank, micro_batches);
  }

  PipelineSchedule run() && {
    for (bool is_busy = true; is_busy;) {
      for (SimulatedRank& rank : ranks_) advance(rank);
      for (std::uint32_t rank = 0; rank < layout_.pipeline; ++rank) transfer_results(rank);
      for (std::uint32_t rank = 0; rank < layout_.pipeline; ++rank) start_next_pass(rank);
      is_busy = std::ranges::any_of(ranks_, [](const SimulatedRank& rank) { return rank.time_left > 0; });
    }
    return std::move(schedule_);
  }

 private:
  struct SimulatedRank {
    std::vector<PipelinePass> order, unsent;
    std::set<PipelinePass> received;
    std::size_t started = 0;
    int time_left = 0;
  };

  static PipelinePass consumer_of(const PipelinePass& pass) {
    return {pass.is_forward, pass.is_forward ? pass.stage + 1 : pass.stage - 1, pass.micro_batch};
  }

  void advance(SimulatedRank& rank) const {
    if (rank.time_left == 0 || --rank.time_left > 0) return;
    const PipelinePass& pass = rank.order[rank.started - 1];
    if (pass.stage != (pass.is_forward ? layout_.stages() - 1 : 0)) rank.unsent.push_back(pass);
  }

  void transfer_results(std::uint32_t from) {
    if (ranks_[from].time_left > 0) return;
    std::vector<PipelinePass> postponed;
    for (const PipelinePass& pass : ranks_[from].unsent) {
      PipelinePass consumer = consumer_of(pass);
      std::uint32_t to = consumer.stage % layout_.pipeline;
      if (ranks_[to].time_left > 0) {
        postponed.push_back(pass);
        continue;
      }
      schedule_[from].push_back({PipelineAction::Kind::send, pass, to});
      schedule_[to].push_back({PipelineAction::Kind::receive, consumer, from});
      ranks_[to].received.insert(consumer);
    }
    ranks_[from].unsent = std::move(postponed);
  }

  void start_next_pass(std::uint32_t index) {
    SimulatedRank& rank = ranks_[index];
    if (rank.time_left > 0 || rank.started == rank.order.size()) return;
    const PipelinePass& pass = rank.order[rank.started];
    bool needs_input = pass.stage != (pass.is_forward ? 0 : layout_.stages() - 1);
    if (needs_input && rank.received.erase(pass) == 0) return;
    schedule_[index].push_back({PipelineAction::Kind::compute, pass});
    rank.time_left = pass.is_forward ? 1 : 2;
    ++rank.started;
  }

  ParallelLayout layout_;
  std::vector<SimulatedRank> ranks_;
  PipelineSchedule schedule_;
};

}  // namespace

std::vector<PipelinePass> pipeline_order(const ParallelLayout& layout, std::uint32_t pipeline_rank,
                                         std::uint32_t micro_batches) {
  std::uint32_t ranks = layout.pipeline;
  std::uint32_t chunks = layout.stages_per_rank;
  // Micro-batches move in rounds of `ranks`. The last round is filled up, and the fillers are removed below.
  std::uint32_t passes = (micro_batches + ranks - 1) / ranks * ranks * chunks;
  std::uint32_t later_ranks = ranks - pipeline_rank - 1;
  std::uint32_t warmup = std::min(chunks == 1 ? later_ranks : 2 * later_ranks + (chunks - 1) * ranks, passes);
  std::vector<PipelinePass> order;
  auto add = [&](bool is_forward, std::uint32_t index) {
    std::uint32_t chunk = index / ranks % chunks;
    std::uint32_t micro_batch = index / (ranks * chunks) * ranks + index % ranks;
    if (micro_batch < micro_batches)
      order.push_back(
          {is_forward, (is_forward ? chunk : chunks - 1 - chunk) * ranks + pipeline_rank, micro_batch});
  };
  for (std::uint32_t index = 0; index < warmup; ++index) add(true, index);
  for (std::uint32_t index = 0; index < passes; ++index) {
    if (warmup + index < passes) add(true, warmup + index);
    add(false, index);
  }
  return order;
}

PipelineSchedule pipeline_schedule(const ParallelLayout& layout, std::uint32_t micro_batches) {
  return PipelineSimulation(layout, micro_batches).run();
}

}  // namespace troupe::train
