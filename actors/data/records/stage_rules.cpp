#include "actors/data/records/stage_rules.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "actors/data/read/record_json.h"
#include "actors/data/run/sources.h"
#include "actors/data/steps/record_work.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

using detail::RecordPipeline;
using detail::RecordStep;
using detail::RecordStepKind;

constexpr std::uint64_t kMinDefaultBlocks = 16;
constexpr double kMaxTaskBytes = 32 << 20;
// A task of a pool is also the work that an interruption loses.
constexpr std::uint64_t kMinPoolTaskRows = 4096, kMinPoolTaskBatches = 16;

bool has_own_workers(const RecordStep& step) {
  const Record placement = parse_json(step.placement);
  return step.runs_on_pool || placement.contains("resources") || placement.contains("concurrency");
}

// Such a step has its own workers, or its own size of batches or shards.
bool begins_a_stage(const RecordStep& step) {
  return (step.kind == RecordStepKind::python || step.kind == RecordStepKind::write || step.runs_on_pool) &&
         step.placement != "{}";
}

double amount_in(const Placement& placement, const std::string& resource) {
  return placement.resources.contains(resource) ? placement.resources.at(resource) : 0;
}

}  // namespace

StageRules::StageRules(const RecordPipeline& root) : cpus_(total_amount_of("cpu")) {
  add_pools(root);
  size_pools();
  double held = 0;
  for (const auto& [step, pool] : pools_)
    held += amount_in(pool, "cpu") * static_cast<double>(pool.max_workers);
  pools_hold_all_cpus_ = held > 0 && cpus_ > 0 && cpus_ - held < root.settings.cpus;
}

void StageRules::add_pools(const RecordPipeline& pipeline) {
  has_union_ |= !pipeline.mixed.empty() && pipeline.weights.empty();
  for (const RecordPipeline& input : pipeline.mixed) add_pools(input);
  for (const RecordStep& step : pipeline.steps)
    if (step.runs_on_pool) pools_[&step] = Placement::of(step, 1);
}

// Pools that do not fit together would have to take turns. The pools that can grow share what the others
// leave.
void StageRules::size_pools() {
  std::set<std::string> resources;
  for (auto& [step, pool] : pools_) {
    for (const auto& [name, amount] : pool.resources)
      if (amount > 0) resources.insert(name);
    // Without resources, nothing else would limit the pool.
    if (pool.max_workers == 0 &&
        std::ranges::all_of(pool.resources, [](auto& one) { return one.second == 0; }))
      pool.max_workers = std::max(pool.min_workers, static_cast<std::size_t>(cpus_));
  }
  for (const std::string& resource : resources) {
    double requested = 0;
    std::size_t users = 0, growing = 0;
    for (const auto& [step, pool] : pools_) {
      if (amount_in(pool, resource) == 0) continue;
      requested += static_cast<double>(pool.min_workers) * amount_in(pool, resource);
      ++users;
      growing += pool.max_workers != pool.min_workers ? 1 : 0;
    }
    const double total = total_amount_of(resource);
    if (users > 1 && !has_union_ && total > 0 && requested > total + 1e-6)
      throw_invalid(
          "the {} map_batches steps run at the same time and need {} {}s, but the cluster has {}; "
          "lower their concurrency, or give each actor a fraction of a {}",
          users, requested, resource, total, resource);
    for (auto& [step, pool] : pools_) {
      // The actors of a single pool may wait for the autoscaler, up to the size that the user has given.
      if (amount_in(pool, resource) == 0 || pool.max_workers == pool.min_workers ||
          (users == 1 && pool.max_workers > 0))
        continue;
      const double spare = std::max(total - requested, 0.0) / static_cast<double>(growing);
      const std::size_t fitting =
          pool.min_workers + static_cast<std::size_t>(spare / amount_in(pool, resource) + 1e-6);
      pool.max_workers = pool.max_workers == 0 ? fitting : std::min(pool.max_workers, fitting);
    }
  }
}

Placement StageRules::placement_of(const RecordPipeline& pipeline, std::size_t begin, std::size_t end) const {
  if (begin < end && pipeline.steps[begin].runs_on_pool) return pools_.at(&pipeline.steps[begin]);
  Placement placement =
      Placement::of(begin < end ? pipeline.steps[begin] : RecordStep(), pipeline.settings.cpus);
  placement.reserves_cpus = !pools_hold_all_cpus_;
  return placement;
}

std::uint64_t StageRules::min_blocks(const RecordPipeline& pipeline) const {
  const std::uint64_t asked = pipeline.settings.min_blocks;
  return asked > 0 ? asked : std::max(kMinDefaultBlocks, static_cast<std::uint64_t>(2 * cpus_));
}

std::uint64_t StageRules::shares_of_source(const RecordPipeline& pipeline) const {
  if (!pipeline.mixed.empty()) return 1;
  const std::uint64_t pieces = std::max<std::uint64_t>(
      pipeline.stored ? pipeline.stored->size() : estimate_pieces(pipeline.inputs), 1);
  return (min_blocks(pipeline) + pieces - 1) / pieces;
}

std::size_t end_of_stage(const RecordPipeline& pipeline, std::size_t begin, bool has_input) {
  for (std::size_t end = begin; end < pipeline.steps.size(); ++end) {
    const RecordStep& step = pipeline.steps[end];
    if (runs_in_driver(step) || (begins_a_stage(step) && (end > begin || has_input))) return end;
    // The workers of a step with its own resources also write its results, which saves a copy of them.
    if (end > begin && has_own_workers(pipeline.steps[begin]) && step.kind != RecordStepKind::write)
      return end;
    if (needs_keys_in_driver(step)) return end + 1;
  }
  return pipeline.steps.size();
}

GroupRule group_rule_of(const RecordPipeline& pipeline, std::size_t begin, std::uint64_t shares) {
  const RecordStep& step = pipeline.steps[begin];
  const Record placement = parse_json(step.placement);
  if (placement.contains("shard_size")) return {.max_bytes = placement["shard_size"]};
  if (placement.contains("shard_rows")) return {.max_rows = placement["shard_rows"]};
  const auto batch_size = parse_json(step.settings).value("batch_size", std::uint64_t{1});
  if (pipeline.settings.is_plain) {
    return step.runs_on_pool ? GroupRule{.boundary = GroupRule::Boundary::file, .max_rows = batch_size}
                             : GroupRule{GroupRule::Boundary::file, kPart};
  }
  const std::uint64_t max_rows =
      step.runs_on_pool ? std::max(kMinPoolTaskRows, kMinPoolTaskBatches * batch_size) : UINT32_MAX;
  return {GroupRule::Boundary::block, kMaxTaskBytes, max_rows, batch_size, shares};
}

}  // namespace troupe::data
