// Copies of tensors between the CPU and GPUs, and between GPUs. Those of the CPU's memory go through two
// halves of a page-locked buffer, so that the device moves one while the other is filled or emptied; gaps are
// left out on the way. The caller waits for the end, or for the deadline.
//
// A copy from a GPU waits for the calling thread's current work (current_stream.h). Its result is complete
// when the function returns.
//
// Any thread. Deadlines as of steady_ns(). Errors: deadline_exceeded (the device, or the staging buffers;
// what is under way keeps the memory it needs), wrong_device, device_memory_exceeded, what the driver says.
#pragma once

#include <cstdint>

#include "core/tensor/tensor.h"
#include "runtime/device/devices.h"
#include "runtime/device/stream_fence.h"

namespace troupe {

// The tensor itself where it is there already; else a packed copy.
Result<Tensor> copy_to_device(Devices& devices, const Tensor& tensor, Device device, std::int64_t deadline);
Result<Tensor> copy_to_cpu(Devices& devices, const Tensor& tensor, std::int64_t deadline);

// The elements of a GPU's tensor, packed, into memory of the CPU. The copy starts after `producer`.
Result<void> copy_out(Devices& devices, const Tensor& from, const StreamFence& producer, std::byte* to,
                      std::int64_t deadline);
// Packed elements into a contiguous tensor of a GPU.
Result<void> copy_in(Devices& devices, const Tensor& to, const std::byte* from, std::int64_t deadline);

}  // namespace troupe
