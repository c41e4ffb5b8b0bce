// Trains a libtorch module on its own device. docs/design/training.md describes a step.
//
// Ownership, threads and errors: see Engine.
#pragma once

#include <algorithm>
#include <chrono>
#include <cmath>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch_engine/block_runner.h"
#include "troupe/torch_engine/optimizer.h"
#include "troupe/torch_engine/prefetcher.h"
#include "troupe/torch_engine/step_sums.h"

namespace troupe::train::detail {

class TorchEngine : public Engine {
 public:
  TorchEngine(ModelHooks hooks, std::vector<DeferredBlock> deferred, const Settings& settings)
      : hooks_(std::move(hooks)),
        settings_(settings),
        modes_(hooks_.module),
        state_(*hooks_.module, hooks_.blocks, std::move(deferred), settings),
        reducer_(state_, channels_, pool_, settings),
        runner_(state_, channels_, pool_, reducer_, hooks_.blocks, settings),
        optimizer_(state_, settings),
        prefetcher_(hooks_.prefetch, state_.device) {
    scales_loss_ = settings.mixed_precision == MixedPrecision::fp16 ||
                   std::ranges::any_of(state_.buckets, [](const Bucket& bucket) {
                     return bucket.is_trainable && bucket.options.dtype() == at::kHalf;
                   });
    check_setup();
  }

  const std::vector<StateTensor>& tensors() const override { return state_.tensors(); }
  bool is_on_gpu() const override { return !state_.device.is_cpu(); }

  void connect(const Topology& topology) override {
    topology_ = &topology;
    channels_.all.open(topology.all, topology.ranks);
    channels_.shard.open(topology.shard_group, topology.shards);
    channels_.replica.open(topology.replica_group, topology.replicas);
  }
  void disconnect() override {
    for (Channel* channel : {&channels_.all, &channels_.shard, &channels_.replica}) channel->drain();
    runner_.reset(false);
  }

  void initialize() override {
    at::NoGradGuard no_gradients;
    reducer_.remove_hooks();
    state_.initialize(*topology_, channels_.all);
  }
  void allocate() override {
    at::NoGradGuard no_gradients;
    reducer_.remove_hooks();
    state_.allocate(*topology_);
  }
  std::vector<Slice> slices() const override { return state_.slices(); }
  void read(const Slice& slice, void* memory) override {
    at::Tensor bytes = state_.bytes_of(slice);
    at::from_blob(memory, bytes.sizes(), at::kByte).copy_(bytes);
  }
  void write(const Slice& slice, const void* memory) override {
    at::Tensor bytes = state_.bytes_of(slice);
    bytes.copy_(at::from_blob(const_cast<void*>(memory), bytes.sizes(), at::kByte));
  }
  void finish_writing() override {
    for (const Bucket& bucket : state_.buckets) {
      if (!bucket.master.is_same(bucket.shard)) bucket.shard.copy_(bucket.master);
    }
    is_gathered_ = false;
  }
  Checksums checksums() override { return state_.checksums(); }

  // With loss scaling, a batch whose gradients overflow is repeated with half the scale, so no batch is lost.
  StepTotals compute(const StepPlan& plan, const std::optional<StepPlan>& next, bool wants_to_stop) override {
    loss_scale_ = scales_loss_ ? state_.loss_scale[0].item<double>() : 1;
    for (;; loss_scale_ /= 2) {
      StepTotals totals = attempt(plan, next, wants_to_stop);
      if (!std::isfinite(totals.loss) && runner_.has_sharded_blocks())
        warn(
            "at zero_stage(3), the parameters of a block are NaN outside of run_block(), which is one "
            "possible cause of a NaN loss");
      if (!scales_loss_ || std::isfinite(gradient_norm_) || !std::isfinite(totals.loss) ||
          totals.weight == 0 || loss_scale_ <= kMinLossScale)
        return totals;
    }
  }

  std::optional<double> update(double lr) override {
    if (!std::isfinite(gradient_norm_)) return std::nullopt;
    at::NoGradGuard no_gradients;
    // The formula of torch.nn.utils.clip_grad_norm_.
    double clip = settings_.clip > 0 ? std::min(1.0, settings_.clip / (gradient_norm_ + 1e-6)) : 1;
    optimizer_.step(lr, gradient_factor_ * clip, flags_.used);
    state_.buffers.commit();
    is_gathered_ = false;
    if (scales_loss_) update_loss_scale();
    return gradient_norm_;
  }

  // All ranks take part only if rank 0 needs their shards.
  Metrics evaluate() override {
    prefetcher_.wait();
    prepare_module(false);
    Metrics metrics;
    if (topology_->rank == 0 || runner_.has_sharded_blocks()) {
      metrics = evaluate_module();
    }
    channels_.confirm();
    Flags no_flags;
    if (runner_.has_sharded_blocks() && !StepSums().all_reduce(*topology_, no_flags, runner_.sequence_hash()))
      reject_different_blocks();
    return metrics;
  }

 private:
  using Flags = StepSums::Flags;
  // PyTorch's GradScaler also doubles the scale after this many steps without an overflow.
  static constexpr double kGrowthInterval = 2000, kMinLossScale = 1.0 / 65536,
                          kMaxLossScale = 65536.0 * 65536;

  [[noreturn]] static void reject_different_blocks() {
    reject(
        "at zero_stage(3), all ranks must call run_block() with the same blocks in the same order, but they "
        "did not");
  }

  void check_setup() {
    if (!TROUPE_TORCH_AT_LEAST_2_4 && settings_.mixed_precision == MixedPrecision::fp16 &&
        state_.device.is_cpu())
      reject("MixedPrecision::fp16 on a CPU requires libtorch 2.4 or later, got " TORCH_VERSION);
    if (settings_.gpus > 0 && state_.device.is_cpu())
      warn(
          "each rank reserves a GPU, but the module is on the CPU; call to(torch::kCUDA) on it in the "
          "model's constructor");
    if (settings_.zero_stage == 3 &&
        std::ranges::none_of(state_.buckets, [](const Bucket& bucket) { return bucket.block.has_value(); }))
      warn(
          "zero_stage(3) shards only the parameters of blocks, and the model has none, so it works like "
          "stage 2; see add_block()");
    for (const auto& buffer : hooks_.module->named_buffers()) {
      if (buffer.value().defined() && buffer.value().layout() != at::kStrided)
        warn("the sparse buffer " + buffer.key() + " is not synchronized, saved or returned");
    }
  }

  void prepare_module(bool is_training) {
    at::NoGradGuard no_gradients;
    runner_.reset(is_training);
    for (const Bucket& bucket : state_.buckets) {
      if (!is_gathered_ && bucket.is_split() && !bucket.gathers_on_demand)
        channels_.shard.all_gather(bucket.shard, bucket.whole);
    }
    state_.buffers.restore();
    if (!is_training)
      hooks_.module->eval();
    else if (!is_in_train_mode_)
      modes_.train();
    is_in_train_mode_ = is_training;
    channels_.shard.wait();
    is_gathered_ = true;
  }

  // Undoes the changes that the forward pass makes to weights, because the other ranks would not have them.
  Metrics evaluate_module() {
    std::vector<std::pair<at::Tensor, at::Tensor>> originals;
    for (const Weight& weight : state_.weights) {
      if (modified_names_.contains(weight.name())) originals.emplace_back(weight.view, weight.view.clone());
    }
    AutocastScope autocast(state_.device.type(), autocast_type(settings_));
    BlockRunner::Scope scope(&runner_);
    Metrics metrics = hooks_.evaluate();
    for (const auto& [view, original] : originals) view.copy_(original);
    return metrics;
  }

  StepTotals attempt(const StepPlan& plan, const std::optional<StepPlan>& next, bool wants_to_stop) {
    prepare_module(true);
    reducer_.begin_step();
    std::vector<std::int64_t> versions = weight_versions();
    double scale = loss_scale_ / plan.size;
    StepSums sums;
    std::vector<Batch> batches = micro_batches_of(plan, settings_, *topology_);
    std::chrono::duration<double> busy{0};
    for (std::size_t i = 0; i < batches.size(); ++i) {
      bool is_last = i + 1 == batches.size();
      bool has_samples = !batches[i].samples.empty();
      // The other ranks need this rank's shards, so it runs the model on samples that do not count.
      if (!has_samples && runner_.has_sharded_blocks())
        batches[i] = part_of_batch({plan.seed, plan.dataset_size, plan.step, plan.position, 2}, 0, 1);
      auto start = std::chrono::steady_clock::now();
      LossCall call{batches[i], batches[i].samples.empty() ? TensorList() : prefetcher_.take(batches[i])};
      if (!is_last)
        prefetcher_.start(batches[i + 1]);
      else if (next)
        prefetcher_.start(micro_batches_of(*next, settings_, *topology_).front());
      at::Tensor loss = call.batch.samples.empty() ? at::Tensor() : forward(call);
      reducer_.begin_backward(loss, scale, is_last, has_samples);
      if (needs_gradient(loss)) loss.backward(at::full_like(loss, scale));
      busy += std::chrono::steady_clock::now() - start;
      at::NoGradGuard no_gradients;
      runner_.finish_backward();
      reducer_.finish_backward();
      if (has_samples) sums.add(loss, call);
    }
    StepTotals totals = finish_attempt(sums, versions, wants_to_stop);
    gradient_factor_ = plan.size / totals.weight / loss_scale_;
    gradient_norm_ = std::sqrt(sums.squared_norm()) * gradient_factor_;
    totals.busy_seconds = busy.count();
    return totals;
  }

  // Returns the loss in at least f32, because a scaled f16 loss would overflow.
  at::Tensor forward(LossCall& call) {
    at::manual_seed(call.batch.seed);
    AutocastScope autocast(state_.device.type(), autocast_type(settings_));
    BlockRunner::Scope scope(&runner_);
    at::Tensor loss = hooks_.loss(call);
    if (!loss.defined() || loss.numel() != 1)
      reject("loss() must return one number, the sum of the losses, got " +
             (loss.defined() ? std::to_string(loss.numel()) + " elements" : "an undefined tensor"));
    return loss.scalar_type() == at::kDouble ? loss : loss.to(at::kFloat);
  }

  StepTotals finish_attempt(StepSums& sums, const std::vector<std::int64_t>& versions, bool wants_to_stop) {
    at::NoGradGuard no_gradients;
    state_.buffers.stage(channels_.all, topology_->rank == 0);
    at::Tensor squared_norm = optimizer_.partial_squared_norm(*topology_);
    channels_.confirm();
    sums.read(squared_norm);
    flags_ = {reducer_.used(), {}, wants_to_stop};
    std::vector<std::int64_t> current = weight_versions();
    for (std::size_t i = 0; i < versions.size(); ++i) flags_.modified.push_back(current[i] != versions[i]);
    if (!sums.all_reduce(*topology_, flags_, runner_.sequence_hash())) reject_different_blocks();
    for (std::size_t i = 0; i < state_.weights.size(); ++i) {
      if (flags_.modified[i]) adopt_modification(state_.weights[i]);
    }
    check_step();
    StepTotals totals = sums.totals();
    totals.stops = flags_.stops;
    return totals;
  }

  void check_step() {
    if (std::ranges::none_of(flags_.used, std::identity()))
      reject("no parameter has received a gradient; loss() must depend on the module's trainable parameters");
    if (settings_.activation_checkpointing && !runner_.has_run() &&
        !std::exchange(has_warned_about_blocks_, true))
      warn("activation_checkpointing() has no effect, because the model does not call run_block()");
    for (std::size_t i = 0; i < state_.weights.size(); ++i) {
      const Weight& weight = state_.weights[i];
      const at::Tensor& tensor = weight.tensors.front();
      if (!weight.is_trainable && tensor.requires_grad())
        reject("the parameter " + weight.name() +
               " was frozen when the model was constructed, so it cannot be unfrozen; freeze it in loss() "
               "instead");
      if (!tensor.is_alias_of(weight.view) &&
          !(weight.placeholder.defined() && tensor.is_alias_of(weight.placeholder)))
        reject("the parameter " + weight.name() +
               " was moved or replaced during training; move the module in the model's constructor");
    }
  }

  std::vector<std::int64_t> weight_versions() const {
    std::vector<std::int64_t> versions(state_.weights.size());
    for (std::size_t i = 0; i < versions.size(); ++i) {
      for (const at::Tensor& tensor : state_.weights[i].tensors) versions[i] += tensor._version();
    }
    return versions;
  }

  // The forward pass has written to the weight, as Embedding's max_norm does. Like a buffer, it follows rank
  // 0.
  void adopt_modification(const Weight& weight) {
    const Bucket& bucket = state_.buckets[weight.bucket];
    if (bucket.gathers_on_demand)
      reject("at zero_stage(3), the parameter " + weight.name() +
             " must not be changed by the forward pass; keep it outside of blocks");
    if (modified_names_.insert(weight.name()).second && topology_->ranks > 1)
      warn("the forward pass changes the parameter " + weight.name() +
           " in place; all ranks continue with the changes of rank 0");
    channels_.all.broadcast(weight.view);
    channels_.all.confirm();
    if (bucket.master.is_same(bucket.shard)) return;
    Overlap overlap = bucket.overlap(weight);
    at::Tensor master = bucket.master.narrow(0, overlap.in_shard, overlap.count);
    at::Tensor changed = bucket.shard.narrow(0, overlap.in_shard, overlap.count);
    master.copy_(
        at::where(changed == master.to(changed.scalar_type()), master, changed.to(bucket.master_type)));
  }

  void update_loss_scale() {
    auto* stored = state_.loss_scale.data_ptr<double>();
    double steps = stored[0] == loss_scale_ ? stored[1] + 1 : 0;
    bool grows = steps >= kGrowthInterval;
    stored[0] = grows ? std::min(2 * loss_scale_, kMaxLossScale) : loss_scale_;
    stored[1] = grows ? 0 : steps;
  }

  ModelHooks hooks_;
  Settings settings_;
  TrainingModes modes_;
  ModelState state_;
  Channels channels_;
  BufferPool pool_;
  Reducer reducer_;
  BlockRunner runner_;
  ShardOptimizer optimizer_;
  Prefetcher prefetcher_;
  const Topology* topology_ = nullptr;
  bool scales_loss_ = false, is_in_train_mode_ = false, has_warned_about_blocks_ = false;
  bool is_gathered_ =
      false;  // Whether the parameters outside of sharded blocks include the other ranks' updates.
  std::set<std::string> modified_names_;
  // Of the last attempt.
  Flags flags_;
  double loss_scale_ = 1, gradient_factor_ = 1, gradient_norm_ = 0;
};

}  // namespace troupe::train::detail
