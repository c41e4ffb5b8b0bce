// The CUDA stream on which a communicator runs, and its scratch memory. The communicators of a GPU share one
// stream unless NCCL itself starts their kernels in launch order (NCCL_LAUNCH_ORDER_IMPLICIT).
//
// The communicators share ownership. Thread-safe. No function waits for the GPU. Errors throw ThrowsError.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "core/tensor/tensor.h"
#include "runtime/device/stream_fence.h"

namespace troupe {

class CollectiveStream : public std::enable_shared_from_this<CollectiveStream> {
 public:
  static Result<std::shared_ptr<CollectiveStream>> create(DeviceDriver& driver, int device);
  static Result<std::shared_ptr<CollectiveStream>> shared(DeviceDriver& driver, int device);
  CollectiveStream(DeviceDriver& driver, int device, DeviceDriver::Stream stream)
      : driver_(driver), device_(device), stream_(stream) {}
  CollectiveStream(const CollectiveStream&) = delete;
  ~CollectiveStream();

  DeviceDriver::Stream handle() const { return stream_; }
  void wait_for(const StreamFence& fence) const;
  StreamFence fence() const { return StreamFence::after(driver_, device_, stream_); }

  // Returns contiguous memory for use on this stream only. It is reused as soon as the tensor is dropped,
  // because its next use is queued after its last use. Memory is allocated only if no idle block is large
  // enough.
  Tensor scratch_like(const Tensor& tensor);
  // Queues a copy between tensors of the same shape, one of which is contiguous.
  void copy(const Tensor& to, const Tensor& from) const;

 private:
  using Blocks = std::multimap<std::size_t, void*>;  // by size
  std::pair<std::size_t, void*> take_block(std::size_t size);
  void release_in_background(Blocks blocks) const;

  DeviceDriver& driver_;
  const int device_;
  const DeviceDriver::Stream stream_;
  std::mutex mutex_;
  Blocks idle_blocks_;
};

}  // namespace troupe
