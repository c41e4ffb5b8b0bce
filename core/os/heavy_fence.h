// An asymmetric memory fence (membarrier(2)). The frequent light side is free, and the rare heavy side makes
// every running thread of the process execute a full fence. Without kernel support, both are full fences.
//
// Thread-safe.
#pragma once

#include <atomic>

namespace troupe {

extern const bool kHeavyFences;  // Whether the kernel supports the asymmetric fence.

// Keeps a store and a following load from being reordered.
inline void light_fence() {
  if (kHeavyFences)
    std::atomic_signal_fence(std::memory_order_seq_cst);
  else
    std::atomic_thread_fence(std::memory_order_seq_cst);
}
void heavy_fence();

}  // namespace troupe
