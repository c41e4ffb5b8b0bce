// Loads the data of the next micro-batch on a background thread while the current one is computed.
//
// Owner: the engine. Thread: the rank's. take() throws the exception of the load that it returns.
#pragma once

#include <functional>
#include <future>
#include <utility>

#include "troupe/torch_engine/model_hooks.h"

namespace troupe::train::detail {

class Prefetcher {
 public:
  Prefetcher(std::function<TensorList(const Batch&)> load, at::Device device)
      : load_(std::move(load)), device_(device) {}

  void start(const Batch& batch) {
    if (!is_used_ || batch.samples.empty()) return;
    wait();
    batch_ = batch;
    loading_ = std::async(std::launch::async, [this] { return load(batch_); });
  }

  // Returns the batch's tensors on the device.
  TensorList take(const Batch& batch) {
    if (!is_used_) return {};
    wait();
    bool is_prefetched = loading_.valid() && batch.samples == batch_.samples && batch.seed == batch_.seed;
    TensorList tensors = is_prefetched ? loading_.get() : load(batch);
    is_used_ = !tensors.empty();
    for (at::Tensor& tensor : tensors) {
      if (tensor.defined()) tensor = tensor.to(device_, tensor.scalar_type(), true);
    }
    return tensors;
  }

  void wait() const {
    if (loading_.valid()) loading_.wait();
  }

 private:
  TensorList load(const Batch& batch) const {
    TensorList tensors = load_(batch);
    for (at::Tensor& tensor : tensors) {
      if (device_.is_cuda() && tensor.defined() && tensor.is_cpu()) tensor = tensor.contiguous().pin_memory();
    }
    return tensors;
  }

  std::function<TensorList(const Batch&)> load_;
  at::Device device_;
  bool is_used_ = true;  // Until the model has returned no tensors.
  Batch batch_;
  std::future<TensorList> loading_;  // Its destructor waits for the thread.
};

}  // namespace troupe::train::detail
