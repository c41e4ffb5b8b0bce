// Tensors on GPUs.
//
//   auto weights = troupe::to_device(on_cpu, troupe::Device::cuda(0));
//   auto fresh = troupe::empty_on(troupe::Device::cuda(0), troupe::DType::f32, {1024, 1024});
//   actor.call<&Trainer::step>(weights);         // inside of a node the memory itself is passed
//   troupe::Tensor back = troupe::to_cpu(weights);
//
// Memory is accounted against the actor's share of its GPU: half of the card for ActorOptions().gpus(0.5),
// all of it for whole GPUs and for programs that are no actor. What other libraries allocate is not counted.
//
// A GPU tensor in a call is shared, not copied, if the receiver is on the same node and can see that GPU.
// Otherwise it is copied to the receiver's first GPU. Treat it as read-only unless both sides expect writes.
//
// Copies, calls and collectives wait for the work that is queued on the calling thread's current CUDA stream:
// the stream of the innermost CudaStreamGuard, else libtorch's current stream, else the default stream.
// Tensors that are returned by copies or received from other processes are ready to use on any stream. See
// docs/concepts/devices.md.
//
// Any thread. Errors: WrongDevice (no such GPU in this process), DeviceMemoryExceeded, DeadlineExceeded (the
// device hangs, or all staging buffers are in use), ObjectLost (the memory was that of a process that has
// ended), Unavailable (what the driver reports).
#pragma once

#include <chrono>
#include <cstdint>

#include "troupe/errors.h"
#include "troupe/tensor.h"

namespace troupe {

inline constexpr std::chrono::milliseconds kDevicePatience{30'000};

int device_count();  // GPUs that this process sees

struct DeviceUse {
  std::uint64_t total = 0, free = 0;    // bytes of the card, as the driver tells
  std::uint64_t share = 0, in_use = 0;  // of this process
};
DeviceUse device_use(Device device);

// New memory, row-major, whose elements are not set.
Tensor empty_on(Device device, DType dtype, const Dims& shape);
// The tensor itself where it is there already; else a packed copy. From the CPU or another GPU.
Tensor to_device(const Tensor& tensor, Device device, std::chrono::milliseconds limit = kDevicePatience);
Tensor to_cpu(const Tensor& tensor, std::chrono::milliseconds limit = kDevicePatience);

// Makes a cudaStream_t of `device` this thread's current stream for Troupe, until the guard is destroyed.
// Later operations also wait for the work that was queued on the stream when the guard was destroyed, so a
// method can return a tensor that it produced under a guard. The stream must outlive the guard. Destroy
// guards on the thread that created them, in reverse order, and do not keep a guard across co_await.
class CudaStreamGuard {
 public:
  CudaStreamGuard(Device device, void* stream);
  ~CudaStreamGuard();
  CudaStreamGuard(const CudaStreamGuard&) = delete;
  CudaStreamGuard& operator=(const CudaStreamGuard&) = delete;
};

}  // namespace troupe
