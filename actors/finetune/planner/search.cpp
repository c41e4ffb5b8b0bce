#include "actors/finetune/planner/search.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <tuple>

namespace troupe::finetune {
namespace {

std::vector<std::uint32_t> divisors_of(std::uint32_t number, std::int64_t max) {
  std::vector<std::uint32_t> divisors;
  for (std::uint32_t divisor = 1; divisor <= std::min<std::int64_t>(number, max); ++divisor) {
    if (number % divisor == 0) divisors.push_back(divisor);
  }
  return divisors;
}

std::string find_impossibility(const Workload& workload, const ParallelConfig& parallel,
                               const Hardware& hardware) {
  const train::ParallelLayout& layout = parallel.layout;
  if (parallel.ranks > hardware.gpus())
    return fmt::format("ranks must be at most the cluster's {} devices, got {}", hardware.gpus(),
                       parallel.ranks);
  if (parallel.ranks / layout.tensor > hardware.nodes * (hardware.gpus_per_node / layout.tensor))
    return fmt::format(
        "each tensor group must be within a node, but nodes of {} devices cannot hold {} groups of {}",
        hardware.gpus_per_node, parallel.ranks / layout.tensor, layout.tensor);
  if (std::uint32_t replicas = layout.data_size(parallel.ranks); replicas > workload.batch_size)
    return fmt::format("batch_size must be at least the size of the data dimension ({}), got {}", replicas,
                       workload.batch_size);
  std::int64_t largest_group = std::bit_floor(layout.context_size(parallel.ranks));
  if (parallel.tokens_per_rank > 0 && parallel.tokens_per_rank * largest_group < workload.row_tokens)
    return fmt::format(
        "a row of {} tokens does not fit into the largest group, whose {} ranks have a tokens_per_rank of {}",
        workload.row_tokens, largest_group, parallel.tokens_per_rank);
  return find_layout_problem(workload.decoder, layout, {parallel.attention, parallel.layers_per_stage});
}

std::string find_memory_problem(const Estimate& estimate, const Hardware& hardware) {
  if (estimate.memory() <= hardware.gpu_memory) return {};
  return fmt::format(
      "needs {:.3g} GB of {:.3g} GB: {:.3g} of model state, {:.3g} of activations and {:.3g} of buffers and "
      "reserve",
      estimate.memory() / 1e9, hardware.gpu_memory / 1e9, estimate.state_memory / 1e9,
      estimate.activation_memory / 1e9, estimate.other_memory / 1e9);
}

auto merit_of(const std::optional<Estimate>& estimate, const Hardware& hardware) {
  if (!estimate) return std::tuple(2, 0.0);
  return estimate->memory() <= hardware.gpu_memory ? std::tuple(0, estimate->step_seconds)
                                                   : std::tuple(1, estimate->memory());
}

Candidate best_variant(const Workload& workload, Strategy strategy, const Hardware& hardware) {
  train::ParallelLayout& layout = strategy.parallel.layout;
  std::uint32_t replicas = layout.data_size(strategy.parallel.ranks);
  Candidate best{strategy};
  for (std::uint32_t chunks : {1U, 2U, 4U}) {
    layout.stages_per_rank = chunks;
    if (chunks > 1 && (layout.pipeline == 1 || layout.stages() > workload.decoder.layers)) break;
    std::uint64_t rows_per_replica = workload.batch_size / replicas;
    for (std::uint64_t rows = 1; rows < 2 * rows_per_replica; rows *= 2) {
      strategy.gradient_accumulation = static_cast<std::uint32_t>((rows_per_replica + rows - 1) / rows);
      for (bool recomputes : {false, true}) {
        strategy.activation_checkpointing = recomputes;
        Estimate result = estimate(workload, strategy, hardware);
        if (merit_of(result, hardware) < merit_of(best.estimate, hardware)) best = {strategy, result};
      }
    }
  }
  if (best.estimate) best.problem = find_memory_problem(*best.estimate, hardware);
  return best;
}

void add_candidates(const Workload& workload, std::uint32_t ranks, const train::ParallelLayout& layout,
                    const Hardware& hardware, std::vector<Candidate>& all) {
  Strategy strategy{{.ranks = ranks, .layout = layout}};
  // Ulysses has fused kernels, so the ring is only for more ranks than there are heads.
  if (layout.context > 1 && std::int64_t{layout.context} * layout.tensor > workload.decoder.heads)
    strategy.parallel.attention = ContextAttention::ring;
  if (std::string problem = find_impossibility(workload, strategy.parallel, hardware); !problem.empty()) {
    all.push_back({strategy, {}, problem});
    return;
  }
  std::uint32_t highest_stage = ranks > layout.tensor * layout.pipeline ? 3 : 0;
  for (std::uint32_t stage = 0; stage <= highest_stage; ++stage) {
    strategy.parallel.zero = stage;
    all.push_back(best_variant(workload, strategy, hardware));
  }
}

}  // namespace

Candidate assess(const Workload& workload, const Strategy& strategy, const Hardware& hardware) {
  Candidate candidate{strategy, {}, find_impossibility(workload, strategy.parallel, hardware)};
  if (!candidate.problem.empty()) return candidate;
  candidate.estimate = estimate(workload, strategy, hardware);
  candidate.problem = find_memory_problem(*candidate.estimate, hardware);
  return candidate;
}

std::vector<Candidate> search_layouts(const Workload& workload, std::uint32_t ranks,
                                      const Hardware& hardware) {
  constexpr std::int64_t kMinTokensPerRank = 64;
  std::vector<Candidate> all;
  for (std::uint32_t tensor : divisors_of(ranks, hardware.gpus_per_node)) {
    for (std::uint32_t pipeline : divisors_of(ranks / tensor, workload.decoder.layers)) {
      std::uint32_t rest = ranks / tensor / pipeline;
      for (std::uint32_t context :
           divisors_of(rest, std::max<std::int64_t>(workload.row_tokens / kMinTokensPerRank, 1))) {
        for (std::uint32_t expert : divisors_of(rest, std::max<std::int64_t>(workload.decoder.experts, 1)))
          add_candidates(workload, ranks, {tensor, pipeline, context, expert}, hardware, all);
      }
    }
  }
  std::ranges::stable_sort(
      all, {}, [&](const Candidate& candidate) { return merit_of(candidate.estimate, hardware); });
  return all;
}

std::string describe_strategy(const Strategy& strategy) {
  const ParallelConfig& parallel = strategy.parallel;
  return fmt::format(
      "{}{}, zero {}, gradient_accumulation {}{}", train::describe_layout(parallel.layout, parallel.ranks),
      parallel.attention == ContextAttention::ring ? ", ring attention" : "", parallel.zero,
      strategy.gradient_accumulation, strategy.activation_checkpointing ? ", activation_checkpointing" : "");
}

}  // namespace troupe::finetune
