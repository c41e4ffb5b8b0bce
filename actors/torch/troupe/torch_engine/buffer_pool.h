// Reuses the large temporary buffers for gathered parameters and for gradients that wait to be reduced. On a
// CPU, fresh memory would cost a page fault for every page. Thread: one at a time.
#pragma once

#include <ATen/Functions.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace troupe::train::detail {

class BufferPool {
 public:
  // Returns a vector with undefined contents.
  at::Tensor take(std::int64_t count, const at::TensorOptions& options) {
    auto type = options.dtype().toScalarType();
    std::int64_t bytes = count * static_cast<std::int64_t>(at::elementSize(type));
    auto fits = std::ranges::find_if(free_, [&](const at::Tensor& buffer) {
      return buffer.device() == options.device() && buffer.numel() >= bytes && buffer.numel() <= 2 * bytes;
    });
    at::Tensor buffer;
    if (fits != free_.end()) {
      buffer = std::move(*fits);
      free_.erase(fits);
    } else {
      // The new buffer can do the work of slightly smaller ones.
      std::erase_if(free_, [&](const at::Tensor& other) {
        return other.numel() < bytes && 2 * other.numel() >= bytes;
      });
      buffer = at::empty({bytes}, options.dtype(at::kByte));
    }
    return buffer.narrow(0, 0, bytes).view(type);
  }

  // Takes back a result of take(), and resets the argument. No pending collective operation may use it.
  void give_back(at::Tensor& taken) {
    if (!taken.defined()) return;
    free_.push_back(
        taken.view(at::kByte).as_strided({static_cast<std::int64_t>(taken.storage().nbytes())}, {1}, 0));
    taken.reset();
  }

 private:
  std::vector<at::Tensor> free_;
};

}  // namespace troupe::train::detail
