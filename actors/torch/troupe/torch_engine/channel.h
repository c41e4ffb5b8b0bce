// Runs the collective operations of one group on libtorch tensors, without waiting for each of them.
//
// Thread: one at a time. Errors: CollectiveError.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <utility>

#include "troupe/detail/train_engine.h"
#include "troupe/torch_engine/module_state.h"

namespace troupe::train::detail {

// Tensors must be contiguous. With one rank, all operations do nothing, so outputs must alias their inputs.
class Channel {
 public:
  // `group` must stay valid until drain().
  void open(const Group& group, std::uint32_t size) {
    group_ = size > 1 ? &group : nullptr;
    if (group_ != nullptr) device_ = communicate([&] { return group.device(); });
  }

  void all_reduce(const at::Tensor& tensor) {
    start(tensor, tensor, [&](const Tensor&, const Tensor& out) { return group_->all_reduce(out); });
  }
  void broadcast(const at::Tensor& tensor) {
    start(tensor, tensor, [&](const Tensor&, const Tensor& out) { return group_->broadcast(out, 0); });
  }
  void reduce_scatter(const at::Tensor& whole, const at::Tensor& shard) {
    start(whole, shard, [&](const Tensor& in, const Tensor& out) { return group_->reduce_scatter(in, out); });
  }
  void all_gather(const at::Tensor& shard, const at::Tensor& whole) {
    start(shard, whole, [&](const Tensor& in, const Tensor& out) { return group_->all_gather(in, out); });
  }

  // Later computations see the results of all started operations. On a GPU, only the stream waits, and the
  // results may be garbage unless confirm() succeeds.
  void wait() {
    if (device_.is_cpu()) return confirm();
    if (std::exchange(has_unawaited_, false)) communicate([&] { group_->block_current_stream(); });
  }

  // Waits on the host until all started operations have succeeded.
  void confirm() {
    while (!operations_.empty()) {
      Future<void> oldest = std::move(operations_.front());
      operations_.pop_front();
      communicate([&] { oldest.get(); });
    }
    has_unawaited_ = false;
  }

  // After the rank has left the group, waits until the operations no longer use their tensors.
  void drain() {
    for (Future<void>& operation : operations_) (void)operation.wait_for(std::chrono::minutes(1));
    operations_.clear();
    has_unawaited_ = false;
    group_ = nullptr;
  }

 private:
  bool is_on_device(const at::Tensor& tensor) const {
    return device_.is_cpu() ? tensor.is_cpu() : !tensor.is_cpu() && tensor.device().index() == device_.index;
  }

  Tensor share(const at::Tensor& tensor) const {
    return Tensor::over(tensor.data_ptr(), dtype_for(tensor.scalar_type()), {tensor.numel()}, {1}, device_,
                        std::make_shared<at::Tensor>(tensor));
  }

  template <class Operation>
  void start(const at::Tensor& in, const at::Tensor& out, Operation operation) {
    if (group_ == nullptr) return;
    if (is_on_device(in)) {
      operations_.push_back(communicate([&] { return operation(share(in), share(out)); }));
      has_unawaited_ = true;
      return;
    }
    // The ranks share a GPU, or the module spans several devices.
    at::Device device = device_.is_cpu() ? at::Device(at::kCPU)
                                         : at::Device(at::kCUDA, static_cast<at::DeviceIndex>(device_.index));
    at::Tensor staged_in = in.to(device);
    at::Tensor staged_out =
        in.is_same(out) ? staged_in : at::empty(out.sizes(), out.options().device(device));
    communicate([&] { operation(share(staged_in), share(staged_out)).get(); });
    out.copy_(staged_out);
  }

  const Group* group_ = nullptr;
  Device device_;
  std::deque<Future<void>> operations_;
  bool has_unawaited_ = false;
};

struct Channels {
  Channel all, shard, replica;

  void confirm() {
    for (Channel* channel : {&all, &shard, &replica}) channel->confirm();
  }
};

}  // namespace troupe::train::detail
