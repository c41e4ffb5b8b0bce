// The CUDA stream on which the calling thread produces and consumes tensors. Thread-safe.
#pragma once

#include "runtime/device/stream_fence.h"

namespace troupe {

// Returns the stream that was pushed last for the device, else libtorch's current stream, else null for the
// default stream.
DeviceDriver::Stream current_stream(int device);

// The two halves of a CudaStreamGuard.
void push_current_stream(int device, DeviceDriver::Stream stream);
void pop_current_stream(DeviceDriver& driver);

// Returns a fence for the work that may still use this thread's tensors: the work on the current stream, and
// the work that was queued under guards that have ended.
StreamFence current_work(DeviceDriver& driver, int device);

}  // namespace troupe
