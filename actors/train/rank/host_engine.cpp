#include "actors/train/rank/host_engine.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstring>

#include "actors/train/policy/batches.h"

namespace troupe::train {

HostEngine::HostEngine(Model& model, const Settings& settings)
    : model_(model), settings_(settings), state_(model.parameters(), settings), tensors_(state_.tensors()) {
  for (const Parameter& constant : model.frozen_parameters())
    tensors_.push_back(
        {constant.name, shape_of(constant.value), constant.value.dtype(), detail::TensorRole::constant});
  if (settings.averaging != Averaging::fast) warn_about_shards();
}

void HostEngine::warn_about_shards() {
  if (has_fixed_shards(settings_) && std::uint64_t{settings_.pieces} * settings_.ranks > settings_.shards &&
      settings_.pieces > 1)
    warn(
        fmt::format("gradient_accumulation({}) has no effect with {} fixed shards; increase shards() for "
                    "smaller micro-batches",
                    settings_.pieces, settings_.shards));
  std::uint32_t shard_size = settings_.batch / settings_.shards;
  bool has_buffers = !std::ranges::all_of(state_.parameters(), &Parameter::is_trainable);
  bool is_small = shard_size < (has_fixed_shards(settings_) ? 8 : 2);
  if (settings_.shards > 1 && (has_buffers || is_small))
    warn(
        fmt::format("each batch is computed in {} shards of size {}, so BatchNorm and losses that compare "
                    "samples see only "
                    "one shard at a time; use fewer shards() or averaging(Averaging::fast) if that matters",
                    settings_.shards, shard_size));
}

void HostEngine::connect(const detail::Topology& topology) {
  topology_ = &topology;
  sums_.reset();
  sums_ = std::make_unique<Sums>(topology.control, topology.rank, topology.ranks, state_, settings_);
}

void HostEngine::initialize() {
  if (topology_->ranks == 1) return;
  state_.changed();
  for (const Parameter& tensor : state_.everything())
    detail::communicate([&] { topology_->control.broadcast(tensor.value, 0).get(); });
}

void HostEngine::read(const detail::Slice& slice, void* memory) {
  if (slice.tensor < state_.everything().size()) return state_.read(slice, memory);
  if (constants_.empty()) constants_ = model_.frozen_parameters();
  Tensor flat = constants_.at(slice.tensor - state_.everything().size()).value.contiguous().reshape({-1});
  Tensor part = flat.slice(0, slice.offset, slice.offset + slice.count);
  std::memcpy(memory, part.data(), part.nbytes());
}

Model& HostEngine::current_model() {
  if (announced_digest_ != state_.digest()) model_.parameters_changed();
  announced_digest_ = state_.digest();
  return model_;
}

Metrics HostEngine::evaluate() { return topology_->rank == 0 ? current_model().evaluate() : Metrics(); }

void HostEngine::infer(const std::function<void()>& work) {
  if (topology_->rank != 0) return;
  current_model();
  work();
}

double HostEngine::compute_part(Sums::Part part, const std::vector<Tensor>& sums,
                                detail::StepTotals& totals) {
  std::uint32_t micro_batches = micro_batches_per_shard(settings_);
  double loss = 0;
  for (std::uint32_t i = 0; i < micro_batches; ++i) {
    Batch batch = detail::part_of_batch(plan_, part.piece * micro_batches + i, part.pieces * micro_batches);
    if (batch.samples.empty()) continue;
    auto start = std::chrono::steady_clock::now();
    loss += current_model().gradients(batch, sums);
    totals.busy_seconds += std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
    totals.samples += batch.samples.size();
    totals.sample_digest = totals.sample_digest.value_or(0) + detail::digest_of(batch);
  }
  return loss;
}

detail::StepTotals HostEngine::compute(const detail::StepPlan& plan,
                                       const std::optional<detail::StepPlan>& /*next*/, bool wants_to_stop) {
  plan_ = plan;
  detail::StepTotals totals;
  totals.sample_digest = 0;
  bool is_in_model = false;
  auto run_model = [&](Sums::Part part, const std::vector<Tensor>& sums) {
    is_in_model = true;
    double loss = compute_part(part, sums, totals);
    is_in_model = false;
    return loss;
  };
  try {
    Contribution combined = sums_->run(run_model, {0, wants_to_stop, state_.digest(), true});
    if (!combined.all_agree) throw detail::ReplicaMismatch(plan.step);
    totals.loss = combined.loss;
    totals.stops = combined.wants_to_stop;
  } catch (const Failure& failure) {
    if (is_in_model) throw;
    throw detail::CollectiveError(failure);
  }
  totals.weight = plan.size;
  return totals;
}

std::optional<double> HostEngine::update(double lr) {
  state_.steps = plan_.step;
  bool is_applied = settings_.averaging == Averaging::parameter_server
                        ? update_on_rank_0(lr)
                        : state_.step(sums_->gradients(), plan_.size, lr);
  return is_applied ? std::optional(state_.gradient_norm) : std::nullopt;
}

// A failure of the broadcast surfaces in the next step, because rank 0 has then completed this one.
bool HostEngine::update_on_rank_0(double lr) {
  bool is_applied = topology_->rank == 0 && state_.step(sums_->gradients(), plan_.size, lr);
  if (topology_->ranks == 1) return is_applied;
  Tensor norm = Tensor::from(std::vector<double>{is_applied ? state_.gradient_norm : -1});
  try {
    topology_->control.broadcast(norm, 0).get();
    state_.gradient_norm = norm.span<double>()[0];
    if (state_.gradient_norm < 0) return false;
    state_.changed();
    for (const Parameter& parameter : state_.parameters())
      topology_->control.broadcast(parameter.value, 0).get();
  } catch (const Failure& failure) {
    if (!is_applied) throw detail::CollectiveError(failure);
  }
  return true;
}

}  // namespace troupe::train
