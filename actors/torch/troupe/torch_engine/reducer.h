// Moves each gradient into its bucket as soon as the backward pass has computed it, and reduces full buckets
// while the pass continues. All ranks reduce the buckets in the same order, whichever parameters they have
// used.
//
// Owner: the engine. Thread: the rank's, and autograd's while the rank waits for it. Errors: see Engine.
#pragma once

#include <torch/csrc/autograd/function_hook.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <mutex>
#include <typeinfo>
#include <unordered_map>
#include <utility>
#include <vector>

#include "troupe/torch_engine/buffer_pool.h"
#include "troupe/torch_engine/graph.h"
#include "troupe/torch_engine/model_state.h"

namespace troupe::train::detail {

class Reducer {
 public:
  Reducer(ModelState& state, Channels& channels, BufferPool& pool, const Settings& settings)
      : state_(state), channels_(channels), pool_(pool), waits_for_reentry_(settings.zero_stage < 2) {}
  Reducer(const Reducer&) = delete;
  Reducer& operator=(const Reducer&) = delete;
  ~Reducer() { remove_hooks(); }

  std::mutex& mutex() { return mutex_; }
  // For each trainable weight, whether this rank has computed a gradient in this step.
  const std::vector<bool>& used() const { return used_; }

  // A restarted rank has no history, and all ranks must launch their reductions at the same points.
  void forget_passes() {
    may_reenter_ = waits_for_reentry_;
    has_reentered_ = false;
  }

  void begin_step() {
    if (hooked_.empty()) add_hooks();
    used_.assign(state_.trainable_count, false);
    has_value_.assign(state_.trainable_count, false);
    progress_.assign(state_.buckets.size(), {});
    in_flight_.clear();
    is_in_backward_ = false;
    for (const Hooked& hooked : hooked_) hooked.tensor.mutable_grad().reset();
    for (Bucket& bucket : state_.buckets) {
      if (!bucket.keeps_whole_gradient) pool_.give_back(bucket.whole_gradient);
    }
  }

  struct Pass {
    std::uint32_t stage = 0;
    double scale = 1;      // The factor of the loss's gradient.
    bool is_last = false;  // Whether this is the stage's last micro-batch.
    bool counts = true;    // Otherwise, the gradients are discarded.
  };

  // There are no roots if the rank has no samples.
  void begin_backward(const TensorList& roots, const Pass& pass) {
    pass_ = pass;
    next_bucket_ = state_.buckets.size();
    // At stage 3, the order of the blocks determines the order of the collectives, so other buckets come
    // last.
    launches_early_ = std::ranges::none_of(state_.buckets, &Bucket::gathers_on_demand);
    for (BucketProgress& progress : progress_) {
      progress.missing = 0;
      progress.is_launched = false;
    }
    find_expected(roots);
    // These come from a backward pass inside loss().
    for (Hooked& hooked : hooked_) {
      if (!hooked.tensor.grad().defined()) continue;
      hooked.tensor.mutable_grad().mul_(pass.scale);
      store(hooked);
    }
    is_in_backward_ = true;
  }

  void finish_backward() {
    is_in_backward_ = false;
    for (std::size_t index = state_.buckets.size(); index-- > 0;) launch_after_previous(index);
    settle();
    if (pass_.is_last) channels_.wait_for_replicas();
    may_reenter_ = has_reentered_;
  }

  // Reduces the parameters of several stages. Doing so earlier would make the stages wait for each other.
  void finish_step() {
    pass_ = {kSeveralStages, 1, true};
    finish_backward();
  }

  // Starts the reduction of a bucket, unless it has started, or its turn comes with a later micro-batch.
  void launch(std::size_t index) {
    if (!is_due(index)) return;
    Bucket& bucket = state_.buckets[index];
    BucketProgress& progress = progress_[index];
    progress.is_launched = true;
    const at::Tensor& whole = whole_gradient(bucket);
    for (std::size_t weight : bucket.weights) {
      if (!has_value_[weight]) gradient_of(state_.weights[weight]).zero_();
      has_value_[weight] = false;
    }
    if (!bucket.is_split()) return bucket.sharing->replica_channel.all_reduce(whole);
    // A later micro-batch is reduced in place, and then added.
    bool is_addend = !bucket.keeps_whole_gradient && std::exchange(progress.has_sum, true);
    at::Tensor shard = is_addend ? whole.narrow(0, bucket.shard_begin, bucket.shard_size) : bucket.gradient;
    bucket.sharing->shard_channel.reduce_scatter(whole, shard);
    in_flight_.emplace_back(index, is_addend ? shard : at::Tensor());
  }

  // Waits for everything on the shard channels, and completes the reductions that were in flight.
  void settle() {
    channels_.wait_for_shards();
    for (const auto& [index, addend] : std::exchange(in_flight_, {})) {
      Bucket& bucket = state_.buckets[index];
      if (addend.defined()) bucket.gradient.add_(addend);
      if (!bucket.keeps_whole_gradient) pool_.give_back(bucket.whole_gradient);
      if (pass_.is_last) bucket.sharing->replica_channel.all_reduce(bucket.gradient);
    }
  }

  // Must be called when the parameters have been allocated, because that can replace their autograd nodes.
  void remove_hooks() {
    for (const Hooked& hooked : hooked_) hooked.accumulator->del_post_hook(hooked.key);
    hooked_.clear();
    by_accumulator_.clear();
  }

 private:
  struct Hooked {
    at::Tensor tensor;
    std::size_t weight = 0;
    NodePointer accumulator;
    std::uintptr_t key = 0;
    bool is_expected = false;
  };
  struct BucketProgress {
    std::size_t missing = 0;  // Expected gradients that have not arrived.
    bool is_launched = false, has_sum = false;
  };
  class Hook : public torch::autograd::FunctionPostHook {
   public:
    Hook(Reducer& reducer, std::size_t index) : reducer_(reducer), index_(index) {}
    TensorList operator()(const TensorList& outputs, const TensorList& /*inputs*/) override {
      reducer_.on_gradient(reducer_.hooked_[index_]);
      return outputs;
    }

   private:
    Reducer& reducer_;
    std::size_t index_;
  };

  void add_hooks() {
    for (std::size_t weight = 0; weight < state_.trainable_count; ++weight) {
      if (!state_.weights[weight].is_local) continue;
      for (const at::Tensor& tensor : state_.weights[weight].tensors) {
        // The model may have frozen it for the time being.
        bool was_enabled = tensor.requires_grad();
        NodePointer accumulator = torch::autograd::impl::grad_accumulator(tensor.requires_grad_());
        tensor.requires_grad_(was_enabled);
        std::uintptr_t key = accumulator->add_post_hook(std::make_unique<Hook>(*this, hooked_.size()));
        by_accumulator_[accumulator.get()] = hooked_.size();
        hooked_.push_back({tensor, weight, std::move(accumulator), key});
      }
    }
  }

  // A bucket does not wait for the parameters that the loss does not depend on.
  void find_expected(const TensorList& roots) {
    for (Hooked& hooked : hooked_) hooked.is_expected = false;
    walk_graph(roots, [&](const torch::autograd::Edge& edge) {
      const torch::autograd::Node& node = *edge.function;
      if (may_reenter_ && std::strstr(typeid(node).name(), "CppNode") != nullptr) launches_early_ = false;
      auto found = by_accumulator_.find(&node);
      if (found == by_accumulator_.end()) return true;
      Hooked& hooked = hooked_[found->second];
      if (!std::exchange(hooked.is_expected, true)) ++progress_[state_.weights[hooked.weight].bucket].missing;
      return false;
    });
  }

  void on_gradient(Hooked& hooked) {
    std::lock_guard lock(mutex_);
    if (!is_in_backward_) return;
    at::NoGradGuard no_gradients;
    has_reentered_ |= !hooked.is_expected;
    store(hooked);
    if (std::exchange(hooked.is_expected, false)) --progress_[state_.weights[hooked.weight].bucket].missing;
    while (launches_early_ && next_bucket_ > 0 && progress_[next_bucket_ - 1].missing == 0)
      launch_after_previous(--next_bucket_);
  }

  void store(const Hooked& hooked) {
    at::Tensor gradient = std::exchange(hooked.tensor.mutable_grad(), at::Tensor());
    if (!gradient.defined() || !pass_.counts) return;
    const Weight& weight = state_.weights[hooked.weight];
    Bucket& bucket = state_.buckets[weight.bucket];
    if (!weight.placement.stages.contains(pass_.stage))
      reject("stage " + std::to_string(pass_.stage) + " uses the parameter " + weight.name() +
             ", which is not assigned to it; call assign_to_stage()");
    if (progress_[weight.bucket].is_launched && !bucket.gathers_on_demand)
      reject("a gradient of " + weight.name() +
             " arrived after its reduction, from a backward pass inside a custom autograd function; use "
             "run_block() with activation_checkpointing() instead");
    if (progress_[weight.bucket].is_launched ||
        (bucket.gathers_on_demand && !hooked.tensor.is_alias_of(bucket.whole)))
      reject("at zero_stage(3), the parameter " + weight.name() +
             " may be used only inside run_block() of its block");
    if (gradient.layout() != at::kStrided) gradient = gradient.to_dense();
    if (has_value_[hooked.weight])
      gradient_of(weight).add_(gradient);
    else
      gradient_of(weight).copy_(gradient);
    has_value_[hooked.weight] = true;
    used_[hooked.weight] = true;
  }

  bool is_due(std::size_t index) const {
    const Bucket& bucket = state_.buckets[index];
    return bucket.is_trainable && bucket.stage == pass_.stage && !progress_[index].is_launched &&
           (pass_.is_last || !bucket.keeps_whole_gradient);
  }

  // With one reduction in flight, only a few whole gradients exist at a time.
  void launch_after_previous(std::size_t index) {
    if (!is_due(index)) return;
    settle();
    launch(index);
  }

  const at::Tensor& whole_gradient(Bucket& bucket) {
    if (bucket.whole_gradient.defined()) return bucket.whole_gradient;
    bucket.whole_gradient = pool_.take(bucket.size, bucket.options.dtype(bucket.gradient_type));
    // The padding takes part in the norm and in the update.
    for (std::size_t i = 0; i < bucket.weights.size(); ++i) {
      const Weight& weight = state_.weights[bucket.weights[i]];
      std::int64_t begin = weight.offset + weight.count;
      std::int64_t end =
          i + 1 < bucket.weights.size() ? state_.weights[bucket.weights[i + 1]].offset : bucket.size;
      if (begin < end) bucket.whole_gradient.narrow(0, begin, end - begin).zero_();
    }
    return bucket.whole_gradient;
  }

  at::Tensor gradient_of(const Weight& weight) {
    return whole_gradient(state_.buckets[weight.bucket])
        .narrow(0, weight.offset, weight.count)
        .view(weight.shape);
  }

  ModelState& state_;
  Channels& channels_;
  BufferPool& pool_;
  std::mutex mutex_;  // Autograd has a thread for each device.
  std::vector<Hooked> hooked_;
  std::unordered_map<const torch::autograd::Node*, std::size_t> by_accumulator_;
  std::vector<bool> used_, has_value_;  // `has_value_` refers to the whole gradient that is being filled.
  std::vector<BucketProgress> progress_;
  std::vector<std::pair<std::size_t, at::Tensor>>
      in_flight_;                // Bucket indices, with the addends of their gradients.
  std::size_t next_bucket_ = 0;  // The buckets from this index on have had their turn.
  // A custom autograd function may run a backward pass of its own, which can reach any parameter at any time.
  // Until the first pass has shown otherwise, buckets wait for the end of the pass, unless that would cost
  // memory.
  bool waits_for_reentry_, may_reenter_ = false, has_reentered_ = false;
  Pass pass_;
  bool is_in_backward_ = false, launches_early_ = false;
};

}  // namespace troupe::train::detail
