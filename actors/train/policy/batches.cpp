#include "actors/train/policy/batches.h"

#include <algorithm>

#include "troupe/order.h"

namespace troupe::train {
namespace {

// Counts the batches of the torch engine with epochs(). The rest of the current epoch decides the rounding,
// because `position` may have been reached with another batch size.
std::uint64_t batches_before(const Settings& settings, std::uint64_t dataset_size, std::uint64_t position) {
  auto batches_in = [&](std::uint64_t samples) {
    return settings.drop_last ? samples / settings.batch : divide_up(samples, settings.batch);
  };
  return (position / dataset_size + 1) * batches_in(dataset_size) -
         batches_in(dataset_size - position % dataset_size);
}

}  // namespace

bool has_fixed_shards(const Settings& settings) {
  return settings.selects_averaging && settings.averaging != Averaging::fast;
}

std::uint64_t total_steps(const Settings& settings, std::uint64_t dataset_size, std::uint64_t step,
                          std::uint64_t position, std::uint64_t skipped_batches) {
  if (settings.epochs == 0) return settings.steps;
  if (settings.uses_torch_engine) {
    std::uint64_t end =
        step + skipped_batches + batches_before(settings, dataset_size, settings.epochs * dataset_size);
    return end - std::min(end, batches_before(settings, dataset_size, position));
  }
  // A finished run that is extended has had a short batch.
  std::uint64_t shortfall = step * settings.batch - std::min(position, step * settings.batch);
  return divide_up(settings.epochs * dataset_size + shortfall, settings.batch);
}

std::uint64_t batches_between(const Settings& settings, std::uint64_t dataset_size, std::uint64_t begin,
                              std::uint64_t end) {
  if (settings.epochs == 0 || !settings.uses_torch_engine) return divide_up(end - begin, settings.batch);
  return batches_before(settings, dataset_size, end) - batches_before(settings, dataset_size, begin);
}

detail::StepPlan plan_step(const Settings& settings, std::uint64_t dataset_size, std::uint64_t step,
                           std::uint64_t steps, std::uint64_t position) {
  std::uint64_t seed = settings.seed + (settings.local_sgd ? settings.local_sgd->site : 0);
  detail::StepPlan plan{seed, dataset_size, step, position, settings.batch};
  if (settings.epochs == 0 || has_fixed_shards(settings)) return plan;
  std::uint64_t left = settings.batch;
  if (settings.uses_torch_engine)
    left = dataset_size - position % dataset_size;
  else if (step + 1 == steps && position < settings.epochs * dataset_size)
    left = settings.epochs * dataset_size - position;
  if (left >= settings.batch) return plan;
  if (settings.drop_last)
    plan.position += left;
  else
    plan.size = static_cast<std::uint32_t>(left);
  return plan;
}

std::uint32_t micro_batches_per_shard(const Settings& settings) {
  if (settings.averaging == Averaging::fast || has_fixed_shards(settings)) return 1;
  return static_cast<std::uint32_t>(
      divide_up(std::uint64_t{settings.pieces} * settings.ranks, settings.shards));
}

Batch detail::part_of_batch(const StepPlan& plan, std::uint32_t piece, std::uint32_t pieces) {
  std::uint64_t begin = plan.position + std::uint64_t{piece} * plan.size / pieces;
  std::uint64_t end = plan.position + (piece + std::uint64_t{1}) * plan.size / pieces;
  return {order::samples_between(plan.seed, begin, end, plan.dataset_size),
          order::mix(order::mix(plan.seed, plan.step), piece), plan.step, plan.position / plan.dataset_size};
}

std::uint64_t detail::digest_of(const Batch& batch) {
  std::uint64_t digest = 0;
  for (std::uint64_t sample : batch.samples) digest += order::mix(1, sample);
  return digest;
}

std::vector<Batch> detail::micro_batches_of(const StepPlan& plan, const Settings& settings,
                                            const Topology& topology) {
  std::uint32_t replicas = settings.parallel.data_size(topology.ranks);
  std::uint32_t replica = position_of(settings.parallel, topology.ranks, topology.rank).data;
  std::uint64_t pieces = std::min<std::uint64_t>(std::uint64_t{settings.pieces} * replicas, plan.size);
  // BatchNorm needs two samples, so a short batch has fewer parts, none larger than those of a full batch.
  if (plan.size < settings.batch) {
    std::uint64_t max_part = divide_up(settings.batch, std::uint64_t{settings.pieces} * replicas);
    pieces = std::clamp<std::uint64_t>(plan.size / 2, divide_up(plan.size, max_part), pieces);
  }
  std::uint64_t per_rank = divide_up(pieces, replicas);
  std::vector<Batch> batches;
  for (std::uint64_t piece = replica * per_rank; piece < (replica + 1) * per_rank; ++piece) {
    if (piece < pieces)
      batches.push_back(
          part_of_batch(plan, static_cast<std::uint32_t>(piece), static_cast<std::uint32_t>(pieces)));
    else
      batches.emplace_back();
  }
  return batches;
}

}  // namespace troupe::train
