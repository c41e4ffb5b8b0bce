// Activation checkpointing: runs a block again in the backward pass instead of storing its activations.
//
// Thread: the forward pass runs on the caller's thread, and the recomputation on autograd's.
#pragma once

#include <ATen/MemoryOverlap.h>
#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/functions/accumulate_grad.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "troupe/torch_engine/deferred.h"
#include "troupe/torch_engine/graph.h"

namespace troupe::train::detail {

using BlockFunction = std::function<TensorList(const TensorList& inputs)>;

class Recomputation {
 public:
  // The first pass also records a graph, which shows the parameters that the block uses. It is freed on
  // return.
  static TensorList run(ModulePointer block, BlockFunction function, const TensorList& inputs,
                        at::Device device, at::ScalarType autocast) {
    Recomputation state(std::move(block), std::move(function), inputs, device, autocast);
    std::uint64_t first_node = at::sequence_number::peek();
    TensorList outputs = state.function_(inputs);
    if (std::ranges::none_of(outputs, needs_gradient)) return outputs;
    state.find_leaves(outputs, first_node);
    TensorList sources = differentiable(inputs);
    sources.insert(sources.end(), state.leaves_.begin(), state.leaves_.end());
    return attach_backward(
        std::move(outputs), sources,
        [state = std::move(state)](const TensorList& gradients) { return state.backward(gradients); });
  }

 private:
  Recomputation(ModulePointer block, BlockFunction function, const TensorList& inputs, at::Device device,
                at::ScalarType autocast)
      : block_(std::move(block)),
        function_(std::move(function)),
        inputs_(inputs),
        random_state_(device),
        device_(device),
        autocast_(autocast) {
    for (const at::Tensor& input : inputs) versions_.push_back(version_of(input));
    for (const at::Tensor& buffer : block_->buffers()) {
      if (buffer.defined() && buffer.layout() == at::kStrided &&
          at::has_internal_overlap(buffer) != at::MemOverlap::Yes)
        buffers_.push_back(buffer.variable_data());
    }
  }

  static std::int64_t version_of(const at::Tensor& tensor) {
    return tensor.defined() ? tensor._version() : 0;
  }

  void find_leaves(const TensorList& outputs, std::uint64_t first_node) {
    std::vector<torch::autograd::Edge> input_edges;
    for (const at::Tensor& input : differentiable(inputs_))
      input_edges.push_back(torch::autograd::impl::gradient_edge(input));
    std::set<const c10::TensorImpl*> known;
    walk_graph(outputs, [&](const torch::autograd::Edge& edge) {
      if (std::ranges::find(input_edges, edge) != input_edges.end()) return false;
      if (auto* leaf = dynamic_cast<torch::autograd::AccumulateGrad*>(edge.function.get())) {
        if (known.insert(leaf->variable.unsafeGetTensorImpl()).second) leaves_.push_back(leaf->variable);
        return false;
      }
      if (edge.function->sequence_nr() < first_node)
        reject("with activation_checkpointing(), a " + block_->name() +
               " uses a computed tensor that is not an argument of run_block(); pass it as one");
      return true;
    });
    // A leaf that is an argument may also be used as a member, so it is not detached.
    for (const at::Tensor& input : differentiable(inputs_)) {
      if (input.is_leaf() && known.insert(input.unsafeGetTensorImpl()).second) leaves_.push_back(input);
    }
  }

  TensorList backward(const TensorList& gradients) const {
    TensorList inputs = inputs_;
    TensorList sources;
    for (std::size_t i = 0; i < inputs.size(); ++i) {
      if (version_of(inputs[i]) != versions_[i])
        reject(
            "with activation_checkpointing(), the arguments of run_block() must not be changed in place, but "
            "one of a " +
            block_->name() + " was");
      if (!needs_gradient(inputs[i])) continue;
      sources.push_back(inputs[i].detach().requires_grad_());
      if (!inputs[i].is_leaf()) inputs[i] = sources.back();
    }
    sources.insert(sources.end(), leaves_.begin(), leaves_.end());

    TensorList buffer_values;
    for (const at::Tensor& buffer : buffers_) buffer_values.push_back(buffer.clone());
    TensorList outputs = differentiable(random_state_.replay([&] {
      at::AutoGradMode records(true);
      AutocastScope autocast(device_.type(), autocast_);
      return function_(inputs);
    }));
    TensorList roots;
    TensorList root_gradients;
    for (std::size_t i = 0; i < gradients.size(); ++i) {
      if (!gradients[i].defined()) continue;
      roots.push_back(outputs.at(i));
      root_gradients.push_back(gradients[i]);
    }
    TensorList results = roots.empty()
                             ? TensorList(sources.size())
                             : torch::autograd::grad(roots, sources, root_gradients, false, false, true);
    // Running statistics count each batch once.
    for (std::size_t i = 0; i < buffers_.size(); ++i) buffers_[i].copy_(buffer_values[i]);
    return results;
  }

  ModulePointer block_;
  BlockFunction function_;
  TensorList inputs_, leaves_, buffers_;
  std::vector<std::int64_t> versions_;
  RandomState random_state_;
  at::Device device_;
  at::ScalarType autocast_;
};

}  // namespace troupe::train::detail
