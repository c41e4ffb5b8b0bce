// Puts work on this process's first GPU without a CUDA compiler. The functions throw std::runtime_error.
#pragma once

#include <troupe/tensor.h>

namespace troupe::gpu_check {

// Multiplies a contiguous f32 tensor in place, and waits for the kernel. The emulator cannot do this.
void scale_with_kernel(const Tensor& tensor, float factor);

// Keeps later work on the default stream from starting for ten minutes.
void stall_default_stream();

}  // namespace troupe::gpu_check
