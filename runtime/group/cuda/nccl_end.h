// The end of a communicator of NCCL. A healthy one waits for its peers, and ncclCommAbort for sockets and the
// GPU, so each ends on a thread of its own. Any thread.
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
  std::shared_ptr<void> stream;   // that it has worked on: kept until it is gone
  bool is_healthy;                // then what its peers still need of it is flushed; else it is aborted
  std::shared_ptr<void> closing;  // from begin_closing(); dropped when the communicator is gone
  std::shared_ptr<std::atomic<bool>> is_in_call;  // by the launching thread
};

// gpu_groups_are_closing() is true, and exit() waits for a few seconds, while the returned token exists.
std::shared_ptr<void> begin_closing();

void end_in_background(NcclEnd end);

}  // namespace troupe
