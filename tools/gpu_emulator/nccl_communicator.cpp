#include "tools/gpu_emulator/nccl_communicator.h"

#include <algorithm>

#include "tools/gpu_emulator/context.h"

namespace gpu_emulator {
namespace {

// A communicator holds device memory, so a leaked communicator is a visible leak.
constexpr std::size_t kBufferBytes = 256 << 10;

struct LastError {
  std::mutex mutex;
  std::string text;
};

LastError& last_error() {
  static auto* error = new LastError;
  return *error;
}

}  // namespace

void set_last_nccl_error(const std::string& text) {
  std::lock_guard lock(last_error().mutex);
  last_error().text = text;
}

std::string last_nccl_error() {
  std::lock_guard lock(last_error().mutex);
  return last_error().text;
}

NcclCommunicator::NcclCommunicator(const ncclUniqueId& id, const NcclRank& self, bool is_blocking)
    : id_(id),
      self_(self),
      is_blocking_(is_blocking),
      jitter_(static_cast<std::uint64_t>(self.rank)),
      order_(communicator_id(id), self.device) {
  ++counters().communicators;
}

NcclCommunicator::~NcclCommunicator() {
  if (job_.joinable()) job_.join();
  wait_for_kernels();
  proxy_.reset();
  if (buffers_ != nullptr) release(buffers_);
  --counters().communicators;
}

ncclResult_t NcclCommunicator::state() const {
  bool is_in_progress = is_in_progress_;
  ncclResult_t error = error_;
  return error == ncclSuccess && is_in_progress ? ncclInProgress : error;
}

void NcclCommunicator::fail(const NcclFailure& failure) {
  if (is_aborted_ || error_ != ncclSuccess) return;
  set_last_nccl_error(failure.what());
  error_ = failure.result;
}

// "Nonblocking Group Operation": after ncclInProgress, the kernels have not been queued on the stream yet.
ncclResult_t NcclCommunicator::start(std::function<void()> job, bool is_quick) {
  if (job_.joinable()) job_.join();
  auto run = [this, job = std::move(job)] {
    try {
      job();
    } catch (const NcclFailure& failure) {
      fail(failure);
    }
    is_in_progress_ = false;
  };
  if (is_blocking_ || (is_quick && jitter_.coin())) {
    run();
    return error_;
  }
  thread_local const auto calling_thread = std::make_shared<char>();
  {
    std::lock_guard lock(caller_mutex_);
    caller_ = calling_thread;
  }
  is_in_progress_ = true;
  job_ = std::thread([run = std::move(run), pause = jitter_.pause()] {
    std::this_thread::sleep_for(pause);
    run();
  });
  return ncclInProgress;
}

// src/init.cc, ncclCommEnsureReady.
ncclResult_t NcclCommunicator::check_ready() {
  ncclResult_t result = state();
  if (result != ncclInProgress && !is_finalized_) return result;
  report_violation("an NCCL communicator is used while a call is in progress, or after ncclCommFinalize");
  return ncclInvalidArgument;
}

ncclResult_t NcclCommunicator::connect() {
  return start([this] {
    auto ready_at = std::chrono::steady_clock::now() + std::chrono::milliseconds(setting("NCCL_START_MS", 0));
    while (!is_aborted_ && std::chrono::steady_clock::now() < ready_at)
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    auto peers = connect_ranks(id_, self_.rank, self_.size, card_of(self_.device), is_aborted_);
    if (allocate(self_.device, kBufferBytes, buffers_) != cudaSuccess)
      throw NcclFailure(ncclUnhandledCudaError, "Cuda failure 2 'out of memory'");
    auto on_notice = [this](int, const Packet& notice) { order_.compare(notice); };
    proxy_ = std::make_unique<Proxy>(self_.rank, std::move(peers), on_notice);
  });
}

ncclResult_t NcclCommunicator::launch(std::vector<NcclOperation> operations, std::shared_ptr<Stream> stream) {
  if (ncclResult_t result = check_ready(); result != ncclSuccess) return result;
  if (has_conflicting_transfers(operations)) {
    report_violation("a receive of an NCCL group overwrites the input of a send");
    return ncclInvalidArgument;
  }
  // src/enqueue.cc, addWorkBatchToPlan: they go into batches that run in sequence.
  std::set<std::pair<int, NcclOperation::Kind>> directions;
  for (const NcclOperation& operation : operations) {
    if (!operation.is_collective() && !directions.emplace(operation.root, operation.kind).second)
      report_violation("an NCCL group has two messages in one direction, which do not run at the same time");
  }
  bool is_connected =
      std::all_of(operations.begin(), operations.end(), [this](const NcclOperation& operation) {
        return operation.is_collective() || connected_.contains({operation.root, operation.kind});
      });
  auto job = [this, operations = std::move(operations), stream = std::move(stream)] {
    connect_peers(operations);
    if (!is_aborted_) enqueue(operations, *stream);
  };
  return start(std::move(job), is_connected);
}

// src/transport.cc, ncclTransportP2pSetup: the first send to a peer is not launched before that peer has
// called the matching receive, and vice versa.
void NcclCommunicator::connect_peers(const std::vector<NcclOperation>& operations) {
  std::vector<std::pair<int, Channel>> expected;
  for (const NcclOperation& operation : operations) {
    if (operation.is_collective() || !connected_.emplace(operation.root, operation.kind).second) continue;
    bool sends = operation.kind == NcclOperation::Kind::send;
    proxy_->send(operation.root, {.channel = sends ? Channel::connect_sender : Channel::connect_receiver});
    expected.emplace_back(operation.root, sends ? Channel::connect_receiver : Channel::connect_sender);
  }
  for (auto [peer, channel] : expected) receive(peer, channel);
}

void NcclCommunicator::enqueue(const std::vector<NcclOperation>& operations, Stream& stream) {
  if (std::any_of(operations.begin(), operations.end(), std::mem_fn(&NcclOperation::is_collective))) {
    Packet notice = order_.record_launch();
    for (int peer = 0; peer < self_.size && !notice.payload.empty(); ++peer) {
      if (peer != self_.rank) proxy_->send(peer, notice);
    }
  }
  while (!kernels_.empty() && kernels_.front().is_reached()) kernels_.erase(kernels_.begin());
  ++counters().nccl_launches;
  kernels_.push_back(order_.enqueue(stream, [this, operations] {
    try {
      run_operations(operations, self_, *proxy_,
                     [this](int peer, Channel channel) { return receive(peer, channel); });
    } catch (const NcclFailure& failure) {
      fail(failure);
    }
  }));
}

// "Error handling and communicator abort": an operation with an asynchronous error never completes, and the
// application must abort the communicator. Only the network transport notices that a peer is gone.
std::optional<Packet> NcclCommunicator::receive(int peer, Channel channel) {
  for (std::optional<Stream::Waiting> waiting;; waiting.emplace()) {
    if (is_aborted_) return std::nullopt;
    if (device_status(self_.device) != cudaSuccess)
      throw NcclFailure(ncclUnhandledCudaError, "the kernel was stopped");
    if (auto packet = proxy_->receive(peer, channel)) return packet;
    if (proxy_->is_remote(peer) && proxy_->is_exhausted(peer, channel))
      fail({ncclRemoteError, "socketProgress: Connection closed by remote peer"});
  }
}

void NcclCommunicator::wait_for_kernels() {
  for (const StreamPoint& kernel : kernels_) kernel.wait();
}

// "Finalizing a communicator": it flushes all uncompleted operations.
void NcclCommunicator::flush() {
  wait_for_kernels();
  for (int peer = 0; peer < self_.size; ++peer) {
    if (peer != self_.rank) proxy_->send(peer, {.channel = Channel::flush});
  }
  for (int peer = 0; peer < self_.size; ++peer) {
    while (peer != self_.rank && !is_aborted_ && !proxy_->is_exhausted(peer, Channel::flushed) &&
           !proxy_->receive(peer, Channel::flushed)) {
    }
  }
  ++counters().communicators_finalized;
}

ncclResult_t NcclCommunicator::finalize() {
  if (ncclResult_t result = check_ready(); result != ncclSuccess) return result;
  is_finalized_ = true;
  return start([this] { flush(); });
}

// "Destroying a communicator": after ncclCommFinalize, the state must be ncclSuccess first.
void NcclCommunicator::prepare_destruction() {
  if (state() == ncclInProgress) report_violation("ncclCommDestroy is called while a call is in progress");
  if (job_.joinable()) job_.join();
  if (!is_finalized_ && proxy_) flush();
}

// src/group.cc before 2.26: a pending call is in the storage of the thread that made it.
void NcclCommunicator::abort() {
  if (std::lock_guard lock(caller_mutex_); is_in_progress_ && caller_.expired())
    report_violation("an NCCL call is aborted after the thread that made it has exited");
  is_aborted_ = true;
  order_.withdraw();
  ++counters().communicators_aborted;
}

}  // namespace gpu_emulator
