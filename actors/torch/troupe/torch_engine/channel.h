// Runs the collective operations of one group on libtorch tensors, without waiting for each of them.
//
// Thread: one at a time. Errors: CollectiveError.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "troupe/detail/train_engine.h"
#include "troupe/device.h"
#include "troupe/torch_engine/module_state.h"

namespace troupe::train::detail {

// Tensors must be contiguous. With one rank, all operations do nothing, so outputs must alias their inputs.
class Channel {
 public:
  Channel() = default;
  explicit Channel(std::uint32_t size) : size_(size) {}

  // `group` must stay valid until drain().
  void open(const Group& group, std::uint32_t size) {
    group_ = size > 1 ? &group : nullptr;
    size_ = size;
    rank_ = 0;
    if (group_ == nullptr) return;
    device_ = communicate([&] { return group.device(); });
    rank_ = static_cast<std::size_t>(group.rank());
  }

  void all_reduce(const at::Tensor& tensor) {
    count(tensor, 2 * static_cast<double>(tensor.numel()) * (size_ - 1) / size_);
    start(tensor, tensor, [&](const Tensor&, const Tensor& out) { return group_->all_reduce(out); });
  }
  void broadcast(const at::Tensor& tensor) {
    count(tensor, static_cast<double>(tensor.numel()) * (size_ - 1) / size_);
    start(tensor, tensor, [&](const Tensor&, const Tensor& out) { return group_->broadcast(out, 0); });
  }
  void reduce_scatter(const at::Tensor& whole, const at::Tensor& shard) {
    count(whole, static_cast<double>(whole.numel() - shard.numel()));
    start(whole, shard, [&](const Tensor& in, const Tensor& out) { return group_->reduce_scatter(in, out); });
  }
  void all_gather(const at::Tensor& shard, const at::Tensor& whole) {
    count(whole, static_cast<double>(whole.numel() - shard.numel()));
    start(shard, whole, [&](const Tensor& in, const Tensor& out) { return group_->all_gather(in, out); });
  }
  // `counts` has the number of elements for each rank.
  void all_to_all(const at::Tensor& sent, const at::Tensor& received,
                  const std::vector<std::int64_t>& counts) {
    count(sent, static_cast<double>(sent.numel() - counts.at(rank_)));
    start(sent, received,
          [&](const Tensor& in, const Tensor& out) { return group_->all_to_all(in, out, counts); });
  }
  void send(const at::Tensor& tensor, std::int64_t to) {
    count(tensor, static_cast<double>(tensor.numel()));
    start(tensor, at::empty({0}, tensor.options()),
          [&](const Tensor& in, const Tensor&) { return group_->send(in, static_cast<int>(to)); });
  }
  void receive(const at::Tensor& tensor, std::int64_t from) {
    start(tensor, tensor,
          [&](const Tensor&, const Tensor& out) { return group_->recv(out, static_cast<int>(from)); });
  }
  void send_receive(const at::Tensor& sent, std::int64_t to, const at::Tensor& received, std::int64_t from) {
    count(sent, static_cast<double>(sent.numel()));
    start(sent, received, [&](const Tensor& in, const Tensor& out) {
      return group_->send_recv(in, static_cast<int>(to), out, static_cast<int>(from));
    });
  }

  // Returns the payload since the last call, as a ring would send it.
  double take_bytes_sent() { return std::exchange(bytes_sent_, 0); }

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

  void count(const at::Tensor& tensor, double elements) {
    bytes_sent_ += elements * static_cast<double>(tensor.element_size());
  }

  Tensor share(const at::Tensor& tensor) const {
    // libtorch may keep a tensor without elements at no address.
    if (tensor.numel() == 0) return empty_on(device_, dtype_for(tensor.scalar_type()), {0});
    return Tensor::over(tensor.data_ptr(), dtype_for(tensor.scalar_type()), {tensor.numel()}, {1}, device_,
                        std::make_shared<at::Tensor>(tensor));
  }

  template <class Operation>
  void start(const at::Tensor& in, const at::Tensor& out, Operation operation) {
    if (size_ == 1) return;
    if (group_ == nullptr) reject("the groups of a mesh cannot communicate before the training has started");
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
  std::uint32_t size_ = 1;
  std::size_t rank_ = 0;
  double bytes_sent_ = 0;
  Device device_;
  std::deque<Future<void>> operations_;
  bool has_unawaited_ = false;
};

}  // namespace troupe::train::detail
