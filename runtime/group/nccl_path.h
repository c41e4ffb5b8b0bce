// Collectives on GPU memory, by NCCL. NCCL and the CUDA runtime are loaded when the first GPU group is
// created, so that one executable runs on machines with and without a GPU.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "runtime/group/collective_stream.h"
#include "runtime/group/data_path.h"

namespace troupe {

// A DataPath that only queues work on a stream. After connect(), run() and transfer(), the caller polls
// state() until NCCL has finished launching, and only then queues more work.
//
// The communicator's thread calls all functions. state(), failure(), abort(), stop() and retire() are
// thread-safe.
class StreamPath : public DataPath {
 public:
  enum class State { launching, ready, failed };

  // Must be called before connect().
  virtual Result<void> set_device(Device device) = 0;
  virtual CollectiveStream& stream() = 0;

  struct Transfer {
    bool sends = false;
    int peer = 0;
    Tensor packed;
  };
  // Launches one kernel, in which the transfers run at the same time.
  virtual bool transfer(const std::vector<Transfer>& transfers) = 0;
  virtual State state() = 0;

  // Aborts the NCCL communicator, and waits a few seconds for its kernels, which write to the caller's
  // tensors.
  virtual void stop() = 0;
  // Releases memory when the work that has been queued can no longer use it.
  virtual void retire(std::shared_ptr<const void> memory) = 0;

  // Announces close(), so that gpu_groups_are_closing() is true from now on.
  virtual void expect_close() = 0;
  // Ends the NCCL communicator in the background. Unless it was aborted, its unsent data is flushed first.
  virtual void close() = 0;
  // It has not expired while the NCCL communicator is being destroyed or aborted.
  virtual std::weak_ptr<void> ending() const = 0;
};

// Rank 0's unique id travels in its address. `host` selects NCCL's network interface. The error says what
// this build or this machine lacks.
Result<std::unique_ptr<StreamPath>> make_nccl_path(int rank, int size, const std::string& host);

// True while a communicator that has left its group may still have data for other ranks. Thread-safe.
bool gpu_groups_are_closing();

}  // namespace troupe
