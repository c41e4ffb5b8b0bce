// Moves activations and their gradients between the stages of a pipeline. The shape of each activation is
// sent ahead of it over the CPU group, because it can change with every micro-batch.
//
// Owner: the model and the engine. Thread: the rank's. Errors: CollectiveError and InvalidArgument.
#pragma once

#include <algorithm>
#include <memory>
#include <utility>

#include "troupe/torch_parallel/mesh.h"

namespace troupe::train::detail {

// The `stage` of each method is the one at the other end.
class StageLink {
 public:
  explicit StageLink(std::shared_ptr<const DeviceMesh> mesh) : mesh_(std::move(mesh)) {}

  void connect(const Topology& topology, at::Device device) {
    device_ = device;
    receives_.open(mesh_->pipeline().open(topology), mesh_->layout().pipeline);
    sent_shapes_.open(topology.control, topology.ranks);
    received_shapes_.open(topology.control, topology.ranks);
  }
  void drain() {
    for (Channel* channel : {&receives_, &sent_shapes_, &received_shapes_}) channel->drain();
  }
  void confirm() {
    for (Channel* channel : {&receives_, &sent_shapes_, &mesh_->pipeline().channel()}) channel->confirm();
  }

  void send_activations(const at::Tensor& tensor, std::uint32_t stage) {
    if (!tensor.defined() || !tensor.is_floating_point() || tensor.dim() > kMaxDimensions)
      reject(c10::str("stage ", stage - 1, " must return a floating-point tensor with at most ",
                      kMaxDimensions, " dimensions, got ",
                      tensor.defined() ? tensor.toString() : "an undefined tensor"));
    at::Tensor header = at::zeros({kMaxDimensions + 2}, at::kLong);
    auto* fields = header.data_ptr<std::int64_t>();
    fields[0] = static_cast<std::int64_t>(tensor.scalar_type());
    fields[1] = tensor.dim();
    std::ranges::copy(tensor.sizes(), fields + 2);
    sent_shapes_.send(header, global_rank(stage));
    send(tensor, stage);
  }
  // Waits for the shape. The values arrive with wait_for_receives().
  at::Tensor receive_activations(std::uint32_t stage) {
    at::Tensor header = at::empty({kMaxDimensions + 2}, at::kLong);
    received_shapes_.receive(header, global_rank(stage));
    received_shapes_.confirm();
    const auto* fields = header.data_ptr<std::int64_t>();
    return receive({fields + 2, static_cast<std::size_t>(fields[1])}, static_cast<at::ScalarType>(fields[0]),
                   stage);
  }

  void send(const at::Tensor& tensor, std::uint32_t stage) {
    mesh_->pipeline().channel().send(tensor.detach().contiguous(), stage % mesh_->layout().pipeline);
  }
  at::Tensor receive(at::IntArrayRef shape, at::ScalarType type, std::uint32_t stage) {
    at::Tensor tensor = at::empty(shape, at::TensorOptions(type).device(device_));
    receives_.receive(tensor, stage % mesh_->layout().pipeline);
    return tensor;
  }
  void wait_for_receives() { receives_.wait(); }

 private:
  static constexpr std::int64_t kMaxDimensions = 8;

  std::int64_t global_rank(std::uint32_t stage) const {
    std::uint32_t per_stage = mesh_->ranks() / mesh_->layout().pipeline;
    return stage % mesh_->layout().pipeline * per_stage + mesh_->rank() % per_stage;
  }

  std::shared_ptr<const DeviceMesh> mesh_;
  at::Device device_ = at::kCPU;
  // Sends use the mesh's own channel, so that waiting for a receive does not wait for them.
  Channel receives_, sent_shapes_, received_shapes_;
};

}  // namespace troupe::train::detail
