// One rank of an emulated NCCL communicator. Comments cite NCCL's user guide unless they name a source file.
//
// state() and abort() are thread-safe. The other functions must be called by one thread at a time.
#pragma once

#include <memory>
#include <set>

#include "tools/gpu_emulator/nccl_launch_order.h"
#include "tools/gpu_emulator/nccl_operations.h"
#include "tools/gpu_emulator/streams.h"

namespace gpu_emulator {

// The text that ncclGetLastError returns.
void set_last_nccl_error(const std::string& text);
std::string last_nccl_error();

class NcclCommunicator {
 public:
  NcclCommunicator(const ncclUniqueId& id, const NcclRank& self, bool is_blocking);
  NcclCommunicator(const NcclCommunicator&) = delete;
  // Waits for the communicator's kernels, and drops the data that has not been sent.
  ~NcclCommunicator();

  const NcclRank& self() const { return self_; }
  ncclResult_t state() const;

  ncclResult_t connect();
  ncclResult_t launch(std::vector<NcclOperation> operations, std::shared_ptr<Stream> stream);
  ncclResult_t finalize();
  // Finalizes the communicator first if necessary, and waits for that.
  void prepare_destruction();
  void abort();

 private:
  // Runs the job now, or on another thread if the communicator is non-blocking.
  ncclResult_t start(std::function<void()> job, bool is_quick = false);
  ncclResult_t check_ready();
  void fail(const NcclFailure& failure);
  void connect_peers(const std::vector<NcclOperation>& operations);
  void enqueue(const std::vector<NcclOperation>& operations, Stream& stream);
  std::optional<Packet> receive(int peer, Channel channel);
  void wait_for_kernels();
  void flush();

  const ncclUniqueId id_;
  const NcclRank self_;
  const bool is_blocking_;
  std::atomic<bool> is_aborted_{false}, is_in_progress_{false};
  std::atomic<ncclResult_t> error_{ncclSuccess};
  bool is_finalized_ = false;
  Jitter jitter_;
  LaunchOrder order_;
  std::unique_ptr<Proxy> proxy_;
  void* buffers_ = nullptr;
  std::set<std::pair<int, NcclOperation::Kind>> connected_;
  std::vector<StreamPoint> kernels_;
  std::mutex caller_mutex_;
  std::weak_ptr<void> caller_;  // It expires with the thread that started the job.
  std::thread job_;
};

}  // namespace gpu_emulator
