// A GPU tensor in a message that has not been sent yet, and the GPU work that produces it. The sender does
// not wait for that work: a copy waits for it on the device, and the receiver of shared memory waits for an
// event.
//
// Thread-safe. Waits fail with deadline_exceeded after the timeout that Devices defines.
#pragma once

#include <functional>
#include <memory>

#include "core/tensor/tensor_attachment.h"
#include "runtime/device/stream_fence.h"

namespace troupe {

class PendingTensor final : public HeldTensor {
 public:
  // Records the calling thread's current work.
  static HeldTensor* hold(const Tensor& tensor);
  // Makes the default stream, on which the receiver continues, wait for the calling thread's current work.
  static void hand_over(const Tensor& tensor);
  // Returns an empty fence for a tensor that was encoded before the runtime started.
  static StreamFence producer_of(const HeldTensor& held);

  // For a receiver in the same process. Waits for the producer.
  Tensor open(const TensorLayout& layout) override;

 private:
  PendingTensor(Tensor held, StreamFence producer)
      : HeldTensor(std::move(held)), producer_(std::move(producer)) {}

  const StreamFence producer_;
};

// Blocks until `is_done` returns true or an error.
Result<void> wait_for_producer(const std::function<Result<bool>()>& is_done);

// Returns an event that completes after `producer`, and its handle for other processes. The event is
// destroyed with the last copy of the pointer.
Result<std::shared_ptr<void>> share_fence(DeviceDriver& driver, int device, const StreamFence& producer,
                                          DeviceDriver::Handle& handle);

}  // namespace troupe
