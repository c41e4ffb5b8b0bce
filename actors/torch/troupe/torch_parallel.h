// Trains a libtorch module that is divided among the ranks. docs/guides/parallelism.md has an example.
//
// Derive from ParallelModel, declare the placement of the parameters on mesh() in the constructor, and
// implement forward_stage() with the operations of the included headers. Trainer::parallel() sets the layout.
// The same class also trains on one rank, and with data parallelism alone.
//
// All ranks that share a micro-batch get the same samples. They must use the same parameters and collective
// operations in the same order. Ownership, threads and errors: see TorchModel.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "troupe/flexsp.h"
#include "troupe/torch_model.h"
#include "troupe/torch_parallel/expert_parallel.h"
#include "troupe/torch_parallel/ring_attention.h"
#include "troupe/torch_parallel/tensor_parallel.h"
#include "troupe/torch_parallel/ulysses.h"

namespace troupe::train {

class ParallelModel : public TorchModel {
 public:
  explicit ParallelModel(std::shared_ptr<torch::nn::Module> module) : TorchModel(std::move(module)) {
    const Settings* settings = detail::construction_settings();
    mesh_ =
        settings != nullptr && settings->parallel.divides_model()
            ? std::make_shared<DeviceMesh>(settings->parallel, settings->ranks, detail::construction_rank())
            : std::make_shared<DeviceMesh>();
    link_ = std::make_shared<detail::StageLink>(mesh_);
  }

  // Computes one stage of the pipeline. `input` is the result of the previous stage, and is undefined for
  // stage 0. The last stage returns the sum of the losses, and the others return one floating-point tensor.
  //
  // The loss and set_loss_weight() must be equal on all tensor ranks. Each context rank gives those of its
  // own tokens.
  virtual torch::Tensor forward_stage(std::uint32_t stage, const torch::Tensor& input,
                                      const torch::Tensor& samples) = 0;

  // A flexible context requires these two. sequence_length() runs on another thread, as prefetch_batch()
  // does. sequence_costs() runs on all ranks, and the result of rank 0 counts; see
  // DeviceMesh::measure_all_to_all().
  virtual std::int64_t sequence_length(std::uint64_t /*sample*/) const { reject_flexible_context(); }
  virtual SequenceCostModel sequence_costs() { reject_flexible_context(); }

  torch::Tensor loss(const torch::Tensor& samples) final {
    if (call_ == nullptr) {
      if (mesh_->layout().pipeline > 1)
        detail::reject("in a pipeline, evaluate() must call run_stages() instead of loss()");
      return forward_stage(0, {}, samples);
    }
    torch::Tensor output = forward_stage(call_->stage, call_->input, samples);
    bool adds = mesh_->is_last_stage(call_->stage) && call_->auxiliary_loss.defined() && output.defined();
    return adds ? output + std::exchange(call_->auxiliary_loss, {}) : output;
  }

 protected:
  DeviceMesh& mesh() const { return *mesh_; }
  detail::EvaluationShare& evaluation_share() const { return *evaluation_; }  // For Troupe's own models.

  // Adds a term to the sum of the losses from any stage, such as a balancing loss. evaluate() ignores it.
  void add_auxiliary_loss(const torch::Tensor& term) {
    if (term.numel() != 1)
      detail::reject("add_auxiliary_loss() requires a tensor with one element, got " +
                     std::to_string(term.numel()));
    torch::Tensor& sum = current_call().auxiliary_loss;
    sum = sum.defined() ? sum + term : term;
  }

  // For evaluate(), which runs on all ranks if the model is divided: calls `forward` for this rank's stages
  // without gradients. Returns the result of the last stage on its ranks, and an undefined tensor on the
  // others.
  torch::Tensor run_stages(
      const std::function<torch::Tensor(std::uint32_t stage, const torch::Tensor& input)>& forward) {
    torch::NoGradGuard no_gradients;
    for (std::uint32_t stage = mesh_->position().pipeline; stage < mesh_->layout().stages();
         stage += mesh_->layout().pipeline) {
      torch::Tensor input = stage > 0 ? link_->receive_activations(stage - 1) : torch::Tensor();
      link_->wait_for_receives();
      torch::Tensor output = forward(stage, input);
      if (mesh_->is_last_stage(stage)) return output;
      link_->send_activations(output, stage + 1);
      link_->confirm();
    }
    return {};
  }

 private:
  [[noreturn]] static void reject_flexible_context() {
    detail::reject(
        "a flexible context requires a model that overrides sequence_length() and sequence_costs()");
  }

  void extend_hooks(detail::ModelHooks& hooks) final {
    hooks.mesh = mesh_;
    hooks.link = link_;
    hooks.evaluation = evaluation_;
    hooks.sequence_length = [this](std::uint64_t sample) { return sequence_length(sample); };
    hooks.sequence_costs = [this] { return sequence_costs(); };
  }

  std::shared_ptr<DeviceMesh> mesh_;
  std::shared_ptr<detail::StageLink> link_;
  std::shared_ptr<detail::EvaluationShare> evaluation_ = std::make_shared<detail::EvaluationShare>();
};

}  // namespace troupe::train
