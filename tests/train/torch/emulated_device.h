// A libtorch device (PrivateUse1) whose memory is that of the GPU emulator. Host code cannot touch that
// memory, and the emulator's NCCL accepts nothing else. Each operation waits for the default stream and then
// runs libtorch's CPU kernel in place. It requires a current libtorch. Thread-safe.
#pragma once

#include <c10/core/Device.h>

#include <cstdint>

#include "tools/gpu_emulator/control.h"

namespace troupe::test::emulated_device {

c10::Device open();

// Between host and device, in this process.
std::int64_t bytes_copied();
// The operations of this process, and those among them at which CUDA would make the host wait for the stream.
std::int64_t kernels();
std::int64_t host_waits();

}  // namespace troupe::test::emulated_device
