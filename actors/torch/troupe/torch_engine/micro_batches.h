// Divides the batch of a step into a rank's micro-batches. With a flexible context, every rank computes the
// same plan, and plans the next step on a background thread.
//
// Owner: the engine. Thread: the rank's. Errors: see Engine.
#pragma once

#include <algorithm>
#include <bit>
#include <future>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "troupe/flexsp.h"
#include "troupe/order.h"
#include "troupe/torch_engine/model_hooks.h"

namespace troupe::train::detail {

struct MicroBatch {
  Batch batch;
  // A rank without samples runs the model on samples that do not count, if the other ranks need its
  // parameters.
  bool counts = true;
  std::uint32_t context_size = 1;
};

class MicroBatcher {
 public:
  MicroBatcher(const ModelHooks& hooks, const Settings& settings) : hooks_(hooks), settings_(settings) {}

  // The costs are measured again, because the ranks may be on other nodes.
  void disconnect() {
    planning_ = {};
    costs_.reset();
  }
  void wait() const {
    if (planning_.valid()) planning_.wait();
  }

  std::vector<MicroBatch> divide(const StepPlan& plan, const std::optional<StepPlan>& next,
                                 const Topology& topology, bool must_run) {
    if (settings_.parallel.flexible_context) return take_flexible_plan(plan, next, topology);
    // BatchNorm needs two samples, but a filler must not need more memory than a full micro-batch.
    std::uint64_t parts = std::uint64_t{settings_.pieces} * settings_.parallel.data_size(topology.ranks);
    std::uint32_t filler_size = settings_.batch > parts ? 2 : 1;
    std::vector<MicroBatch> all;
    for (Batch& batch : micro_batches_of(plan, settings_, topology)) {
      bool counts = !batch.samples.empty();
      if (!counts && must_run)
        batch = part_of_batch({plan.seed, plan.dataset_size, plan.step, plan.position, filler_size}, 0, 1);
      all.push_back({std::move(batch), counts, settings_.parallel.context});
    }
    return all;
  }

 private:
  static auto key_of(const StepPlan& plan) { return std::tuple(plan.step, plan.position, plan.size); }

  std::vector<MicroBatch> take_flexible_plan(const StepPlan& plan, const std::optional<StepPlan>& next,
                                             const Topology& topology) {
    if (!costs_) costs_ = agree_on_costs(topology);
    wait();
    std::vector<MicroBatch> all = planning_.valid() && key_of(planned_) == key_of(plan)
                                      ? planning_.get()
                                      : plan_flexibly(plan, *costs_);
    if (!next) return all;
    planned_ = *next;
    planning_ = std::async(std::launch::async,
                           [this, step = *next, costs = *costs_] { return plan_flexibly(step, costs); });
    return all;
  }

  SequenceCostModel agree_on_costs(const Topology& topology) const {
    SequenceCostModel costs = hooks_.sequence_costs();
    std::uint32_t ranks = settings_.parallel.context_size(topology.ranks);
    std::erase_if(costs.communication_ms, [&](const auto& entry) {
      return entry.first > ranks || !std::has_single_bit(entry.first);
    });
    if (topology.ranks == 1) return costs;
    std::vector<double> numbers = {costs.quadratic_ms, costs.linear_ms, costs.constant_ms,
                                   static_cast<double>(costs.tokens_per_rank)};
    for (std::uint32_t size = 1; size <= ranks; size *= 2)
      numbers.push_back(costs.communication_ms.contains(size) ? costs.communication_ms[size] : -1);
    Tensor shared = Tensor::from(std::move(numbers));
    communicate([&] { topology.control.broadcast(shared, 0).get(); });
    const double* agreed = shared.span<double>().data();
    costs = {agreed[0], agreed[1], agreed[2], static_cast<std::int64_t>(agreed[3])};
    for (std::uint32_t size = 1; size <= ranks; size *= 2) {
      if (double ms = agreed[4 + std::countr_zero(size)]; ms >= 0) costs.communication_ms[size] = ms;
    }
    return costs;
  }

  std::vector<MicroBatch> plan_flexibly(const StepPlan& plan, const SequenceCostModel& costs) const {
    Batch whole = part_of_batch(plan, 0, 1);
    std::vector<std::int64_t> lengths;
    lengths.reserve(whole.samples.size());
    for (std::uint64_t sample : whole.samples) lengths.push_back(hooks_.sequence_length(sample));
    std::uint64_t shortest =
        whole.samples[static_cast<std::size_t>(std::ranges::min_element(lengths) - lengths.begin())];
    std::uint32_t rank = hooks_.mesh->position().context;
    SequencePlan groups =
        plan_flexible_groups(lengths, settings_.parallel.context_size(settings_.ranks), costs);
    std::vector<MicroBatch> all;
    for (const std::vector<SequenceGroup>& micro_batch : groups.micro_batches) {
      const SequenceGroup& own = *std::ranges::find_if(
          micro_batch, [&](const SequenceGroup& group) { return rank < group.first_rank + group.ranks; });
      Batch batch{
          {}, order::mix(order::mix(whole.seed, all.size()), own.first_rank), whole.step, whole.epoch};
      for (std::uint32_t sequence : own.sequences) batch.samples.push_back(whole.samples[sequence]);
      if (own.sequences.empty()) batch.samples = {shortest};
      all.push_back({std::move(batch), !own.sequences.empty(), own.ranks});
    }
    return all;
  }

  const ModelHooks& hooks_;
  const Settings& settings_;
  std::optional<SequenceCostModel> costs_;
  StepPlan planned_;
  std::future<std::vector<MicroBatch>> planning_;  // Its destructor waits for the thread.
};

}  // namespace troupe::train::detail
