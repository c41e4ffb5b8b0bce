// Runs the forward and backward passes of one step in the order of the pipeline's schedule. Without a
// pipeline, the schedule simply alternates between the two.
//
// Owner: the engine, for one attempt at a step. Thread: the rank's. Errors: see Engine.
#pragma once

#include <torch/csrc/autograd/autograd.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/torch_engine/block_runner.h"
#include "troupe/torch_engine/micro_batches.h"
#include "troupe/torch_engine/prefetcher.h"
#include "troupe/torch_engine/step_sums.h"

namespace troupe::train::detail {

struct PassRunnerParts {
  const ModelHooks& hooks;
  const Settings& settings;
  at::Device device;
  BlockRunner& blocks;
  Reducer& reducer;
  Prefetcher& prefetcher;
  StepSums& sums;
};

class PassRunner : private PassRunnerParts {
 public:
  // `scale` is the factor of the loss's gradient. `following` is the first micro-batch of the next step.
  PassRunner(const PassRunnerParts& parts, std::vector<MicroBatch> batches, double scale,
             std::optional<Batch> following)
      : PassRunnerParts(parts),
        mesh_(*hooks.mesh),
        batches_(std::move(batches)),
        // All tensor ranks have the same loss, and the collectives differentiate the sum over the ranks.
        scale_(scale / mesh_.layout().tensor),
        following_(std::move(following)) {}

  // Returns the seconds of computation.
  double run() {
    auto count = static_cast<std::uint32_t>(batches_.size());
    PipelineSchedule schedule = pipeline_schedule(mesh_.layout(), count);
    const std::vector<PipelineAction>& actions = schedule[mesh_.position().pipeline];
    for (auto action = actions.begin(); action != actions.end(); ++action) {
      if (action->kind == PipelineAction::Kind::send) send(action->pass);
      if (action->kind == PipelineAction::Kind::receive) receive(action->pass);
      if (action->kind != PipelineAction::Kind::compute) continue;
      hooks.link->wait_for_receives();
      mesh_.select_context(batches_[action->pass.micro_batch].context_size);
      if (!action->pass.is_forward) {
        backward(action->pass);
        continue;
      }
      auto next = std::find_if(action + 1, actions.end(), [](const PipelineAction& later) {
        return later.kind == PipelineAction::Kind::compute && later.pass.is_forward;
      });
      forward(action->pass, next == actions.end() ? following_ : batches_[next->pass.micro_batch].batch);
    }
    hooks.link->confirm();
    at::NoGradGuard no_gradients;
    reducer.finish_step();
    return busy_.count();
  }

 private:
  using Clock = std::chrono::steady_clock;
  // One micro-batch in one stage, from the arrival of its input until the gradient of that input has left.
  struct InFlight {
    LossCall call;
    at::Tensor output, output_gradient;
    BlockRunner::Calls block_calls;
  };

  InFlight& state_of(const PipelinePass& pass) { return in_flight_[{pass.stage, pass.micro_batch}]; }

  void send(const PipelinePass& pass) {
    InFlight& state = state_of(pass);
    if (pass.is_forward) return hooks.link->send_activations(state.output, pass.stage + 1);
    const at::Tensor& input = state.call.input;
    hooks.link->send(input.grad().defined() ? input.grad() : at::zeros_like(input), pass.stage - 1);
    in_flight_.erase({pass.stage, pass.micro_batch});
  }

  void receive(const PipelinePass& pass) {
    InFlight& state = state_of(pass);
    if (pass.is_forward)
      state.call.input = hooks.link->receive_activations(pass.stage - 1);
    else
      state.output_gradient =
          hooks.link->receive(state.output.sizes(), state.output.scalar_type(), pass.stage + 1);
  }

  void forward(const PipelinePass& pass, const std::optional<Batch>& next) {
    auto start = Clock::now();
    InFlight& state = state_of(pass);
    LossCall& call = state.call;
    call.stage = pass.stage;
    call.batch = batches_[pass.micro_batch].batch;
    if (!call.batch.samples.empty()) call.data = prefetcher.take(call.batch);
    if (next) prefetcher.start(*next);
    if (call.input.defined()) call.input.requires_grad_();
    if (!call.batch.samples.empty()) state.output = call_model(call);
    state.block_calls = blocks.take_calls();
    busy_ += Clock::now() - start;
  }

  // Returns the loss in at least f32, because a scaled f16 loss would overflow.
  at::Tensor call_model(LossCall& call) {
    // The tensor ranks share a seed, because their replicated activations must stay equal.
    std::uint64_t stream = std::uint64_t{call.stage} * mesh_.ranks() + mesh_.position().context;
    at::manual_seed(stream == 0 ? call.batch.seed : order::mix(call.batch.seed, stream));
    AutocastScope autocast(device.type(), autocast_type(settings));
    BlockRunner::Scope scope(&blocks);
    at::Tensor output = hooks.loss(call);
    if (!mesh_.is_last_stage(call.stage)) return output;
    if (!output.defined() || output.numel() != 1)
      reject("loss() must return one number, the sum of the losses, got " +
             (output.defined() ? std::to_string(output.numel()) + " elements" : "an undefined tensor"));
    return output.scalar_type() == at::kDouble ? output : output.to(at::kFloat);
  }

  void backward(const PipelinePass& pass) {
    auto start = Clock::now();
    InFlight& state = state_of(pass);
    bool counts = batches_[pass.micro_batch].counts;
    bool is_last_stage = mesh_.is_last_stage(pass.stage);
    const at::Tensor& loss = is_last_stage ? state.output : state.call.auxiliary_loss;
    // In a mesh, samples that do not count get a zero gradient, because the pass also serves other ranks.
    bool is_divided = mesh_.layout().divides_model();
    double scale = counts || !is_divided ? scale_ : 0;
    TensorList roots;
    TensorList gradients;
    if (needs_gradient(loss)) {
      roots.push_back(loss);
      gradients.push_back(at::full_like(loss, scale));
    }
    if (!is_last_stage && needs_gradient(state.output)) {
      roots.push_back(state.output);
      gradients.push_back(state.output_gradient);
    }
    blocks.resume(std::move(state.block_calls));
    reducer.begin_backward(
        roots, {pass.stage, scale, pass.micro_batch + 1 == batches_.size(), counts || is_divided});
    if (!roots.empty()) torch::autograd::backward(roots, gradients);
    busy_ += Clock::now() - start;
    at::NoGradGuard no_gradients;
    blocks.finish_backward();
    reducer.finish_backward();
    if (counts && mesh_.position().tensor == 0)
      sums.add(loss, state.call, is_last_stage, mesh_.context().rank() == 0);
    at::Tensor input = state.call.input;
    state = {};
    state.call.input = input;
  }

  DeviceMesh& mesh_;
  std::vector<MicroBatch> batches_;
  double scale_;
  std::optional<Batch> following_;
  std::map<std::pair<std::uint32_t, std::uint32_t>, InFlight> in_flight_;
  std::chrono::duration<double> busy_{0};
};

}  // namespace troupe::train::detail
