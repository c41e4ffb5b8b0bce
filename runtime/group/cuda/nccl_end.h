// Destroys NCCL communicators. Each gets its own thread, because a healthy communicator waits for its peers,
// and ncclCommAbort waits for sockets and the GPU. Thread-safe.
#pragma once

#include <atomic>
#include <memory>

#include "runtime/device/cuda/cuda_library.h"
#include "runtime/group/cuda/nccl_library.h"

namespace troupe {

struct NcclEnd {
  const CudaLibrary& cuda;
  const NcclLibrary& nccl;
  int device;
  ncclComm_t communicator;
  std::shared_ptr<void> stream;   // It is kept alive until the communicator is destroyed.
  bool is_healthy;                // A healthy communicator is flushed for its peers, and others are aborted.
  std::shared_ptr<void> closing;  // The token of begin_closing(), which is released with the communicator.
  std::shared_ptr<std::atomic<bool>> is_in_call;  // The launching thread is inside NCCL.
};

// gpu_groups_are_closing() is true, and exit() waits for a few seconds, while the returned token exists.
std::shared_ptr<void> begin_closing();

void end_in_background(NcclEnd end);

}  // namespace troupe
