// Presents a libtorch module as the f32 CPU tensors of a plain Model, for the reproducible modes of the host
// engine.
//
// Owner: the TorchModel. Thread: the rank's.
#pragma once

#include <ATen/MemoryOverlap.h>

#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch_engine/model_hooks.h"
#include "troupe/torch_engine/module_state.h"

namespace troupe::train::detail {

class HostAdapter {
 public:
  // The order of the parts is that of the optimizer state in a checkpoint.
  explicit HostAdapter(ModelHooks hooks) : hooks_(std::move(hooks)), modes_(hooks_.module) {
    for (NamedTensor& entry : merge_tied(hooks_.module->named_parameters())) {
      if (entry.tensors.front().requires_grad()) add(std::move(entry), true);
    }
    std::vector<NamedTensor> buffers = merge_tied(hooks_.module->named_buffers());
    std::ranges::stable_partition(
        buffers, [](const NamedTensor& buffer) { return is_running_statistic(buffer.name()); });
    for (NamedTensor& entry : buffers) {
      if (at::has_internal_overlap(entry.tensors.front()) != at::MemOverlap::Yes)
        add(std::move(entry), false);
    }
    hooks_.module->eval();
  }

  std::vector<Parameter> parameters() const {
    std::vector<Parameter> all;
    all.reserve(parts_.size());
    for (const Part& part : parts_)
      all.push_back({part.entry.name(), from_torch(part.kept), part.is_trainable});
    return all;
  }

  std::vector<Parameter> frozen_parameters() const {
    std::vector<Parameter> all;
    for (const auto& parameter : hooks_.module->named_parameters()) {
      if (parameter.value().defined() && !parameter.value().requires_grad())
        all.push_back({parameter.key(), from_torch(parameter.value().cpu()), false});
    }
    return all;
  }

  void parameters_changed() {
    for (const Part& part : parts_) {
      if (part.is_shared()) continue;
      // A buffer may have values that f32 cannot hold, so only the changed elements are copied.
      at::Tensor kept = part.kept.to(part.own.options());
      part.own.copy_(part.is_trainable ? kept
                                       : at::where(part.own.to(at::kFloat) == part.kept.to(part.own.device()),
                                                   part.own, kept));
    }
  }

  double gradients(const Batch& batch, const std::vector<Tensor>& sums) {
    for (std::size_t i = 0; i < parts_.size(); ++i) {
      Part& part = parts_[i];
      if (!part.is_trainable) part.before = part.own.clone();
      if (!part.is_shared()) continue;
      for (const at::Tensor& tensor : part.entry.tensors) tensor.mutable_grad() = to_torch(sums[i]);
    }
    modes_.train();
    LossCall call{batch, hooks_.prefetch(batch)};
    for (at::Tensor& tensor : call.data)
      tensor = tensor.defined() ? tensor.to(parts_.front().own.device()) : tensor;
    at::manual_seed(batch.seed);
    at::Tensor sum = hooks_.loss(call);
    if (call.weight.defined()) reject("set_loss_weight() requires Averaging::fast");
    if (call.values.size() + call.sums.size() > 0 && !std::exchange(has_warned_, true))
      std::fputs("training warning: log_value() and log_sum() are ignored without Averaging::fast\n", stderr);
    sum.backward();
    hooks_.module->eval();
    for (std::size_t i = 0; i < parts_.size(); ++i)
      parts_[i].collect(to_torch(sums[i]), batch.samples.size());
    return sum.item<double>();
  }

 private:
  struct Part {
    NamedTensor entry;
    at::Tensor own, kept;  // The module's memory, and the trainer's f32 tensor on the CPU.
    bool is_trainable = false;
    at::Tensor before = {};  // A buffer's values before loss().

    bool is_shared() const { return own.is_alias_of(kept); }
    void collect(const at::Tensor& sum, std::size_t samples) {
      if (!is_trainable) {
        // Only the optimizer step changes a buffer, so the result does not depend on which rank had the
        // samples. An infinite element, as in an attention mask, must not give a change of NaN.
        at::Tensor change =
            own.is_floating_point() ? own - before : own.to(at::kDouble) - before.to(at::kDouble);
        sum.add_(change.masked_fill_(own == before, 0).to(kept.options()), static_cast<double>(samples));
        own.copy_(std::exchange(before, {}));
      }
      for (const at::Tensor& tensor : entry.tensors) {
        if (is_trainable && !is_shared() && tensor.grad().defined())
          sum.add_(tensor.grad().to(at::kCPU, at::kFloat));
        tensor.mutable_grad().reset();  // The gradient may alias the caller's memory.
      }
    }
  };

  void add(NamedTensor entry, bool is_trainable) {
    at::Tensor own = real_view(entry.tensors.front());
    at::Tensor kept = own.to(at::kCPU, at::kFloat).contiguous();
    parts_.push_back({std::move(entry), own, is_trainable ? kept : kept.clone(), is_trainable});
  }

  ModelHooks hooks_;
  TrainingModes modes_;
  std::vector<Part> parts_;
  bool has_warned_ = false;
};

}  // namespace troupe::train::detail
