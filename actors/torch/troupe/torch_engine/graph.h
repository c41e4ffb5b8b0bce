// Inspects and extends autograd graphs. Thread: the one that builds the graph.
#pragma once

#include <torch/csrc/autograd/functions/utils.h>

#include <functional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "troupe/torch_engine/versions.h"

namespace troupe::train::detail {

inline bool needs_gradient(const at::Tensor& tensor) { return tensor.defined() && tensor.requires_grad(); }

// Calls `visit(edge)` for the edges that lead from the outputs to the leaves. It returns whether to follow
// the edge.
template <class Visit>
void walk_graph(const TensorList& outputs, Visit visit) {
  std::vector<torch::autograd::Edge> pending;
  for (const at::Tensor& output : outputs) {
    if (needs_gradient(output)) pending.push_back(torch::autograd::impl::gradient_edge(output));
  }
  std::unordered_set<const torch::autograd::Node*> seen;
  while (!pending.empty()) {
    torch::autograd::Edge edge = std::move(pending.back());
    pending.pop_back();
    if (!edge.is_valid() || !visit(edge) || !seen.insert(edge.function.get()).second) continue;
    pending.insert(pending.end(), edge.function->next_edges().begin(), edge.function->next_edges().end());
  }
}

class CallbackNode : public torch::autograd::Node {
 public:
  using Backward = std::function<TensorList(TensorList gradients)>;

  explicit CallbackNode(Backward backward) : backward_(std::move(backward)) {}
  std::string name() const override { return "troupe::train::run_block"; }
  void release_variables() override { backward_ = nullptr; }

 protected:
  TensorList apply(TensorList&& gradients) override {
    if (!backward_ || at::GradMode::is_enabled())
      reject(
          "with zero_stage(3) or activation_checkpointing(), loss() must not differentiate through "
          "run_block()");
    return std::exchange(backward_, nullptr)(std::move(gradients));
  }

 private:
  Backward backward_;
};

// Returns the outputs with a new history, in which `backward` turns the gradients of those that need one into
// the gradients of `sources`.
inline TensorList attach_backward(TensorList outputs, const TensorList& sources,
                                  CallbackNode::Backward backward) {
  NodePointer node = make_node<CallbackNode>(std::move(backward));
  for (const at::Tensor& source : sources) node->add_next_edge(torch::autograd::impl::gradient_edge(source));
  for (at::Tensor& output : outputs) {
    if (!needs_gradient(output)) continue;
    output = output.detach();
    torch::autograd::set_history(output, node);
  }
  return outputs;
}

inline TensorList differentiable(TensorList tensors) {
  std::erase_if(tensors, [](const at::Tensor& tensor) { return !needs_gradient(tensor); });
  return tensors;
}

}  // namespace troupe::train::detail
