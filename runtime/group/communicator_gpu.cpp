// Launches operations on a GPU. The communicator's thread then starts the next operation, while another
// thread waits for their completion (communicator_completion.cpp).
#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "core/base/throws_error.h"
#include "runtime/device/current_stream.h"
#include "runtime/device/devices.h"
#include "runtime/device/polling_backoff.h"
#include "runtime/group/communicator.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

constexpr std::chrono::milliseconds kCheckInterval{2};

}  // namespace

// It runs on the caller's thread. A tensor on a wrong device is reported by the consistency check.
void Communicator::record_producer(Operation& operation) const {
  if (options_.device.is_cpu()) return;
  const Tensor& tensor = operation.gives(options_.rank) ? operation.in : operation.out;
  if (!tensor.defined() && operation.kind != OpKind::barrier) return;
  Device device = tensor.defined() ? tensor.device() : this->device();
  auto devices = Devices::get();
  if (devices && (*devices)->memory().check(device))
    operation.producer = current_work((*devices)->driver(), device.index);
}

Result<void> Communicator::block_current_stream() {
  std::unique_lock lock(mutex_);
  StreamPath* gpu = gpu_;
  lock.unlock();
  if (gpu == nullptr) return {};
  return gpu->stream().fence().block(device_index_, current_stream(device_index_));
}

// Returns false, with the reason in the mesh, after an abort or the deadline.
bool Communicator::may_wait(const char* timeout_message) {
  if (steady_ns() >= mesh_->deadline()) mesh_->abort(Error(ErrorKind::deadline_exceeded, timeout_message));
  return !mesh_->failed();
}

bool Communicator::wait_for_turn(const Item& item) {
  while (!item.ticket.wait_for(kCheckInterval)) {
    if (!may_wait("an operation timed out behind an earlier operation of another group")) return false;
  }
  return true;
}

// `must_stop` is called only when the wait has become long.
bool Communicator::wait_for_nccl(const std::function<bool()>& must_stop) {
  for (PollingBackoff backoff;;) {
    if (auto state = gpu_->state(); state != StreamPath::State::launching)
      return state == StreamPath::State::ready;
    if (!may_wait("an operation timed out while NCCL connected the ranks; set NCCL_DEBUG=INFO for details"))
      return false;
    if (backoff.is_at_maximum() && must_stop && must_stop()) return false;
    if (!backoff.is_at_maximum() || !messages_ || messages_->empty()) {
      backoff.pause();
      continue;
    }
    // NCCL may be waiting for a peer that cannot launch before this rank has answered another note.
    messages_->read_notes();
    mesh_->advance(steady_ns());
  }
}

bool Communicator::wait_for_launched(bool until_deadline) {
  std::unique_lock lock(mutex_);
  while (!launched_changed_.wait_for(lock, kCheckInterval, [&] { return launched_.empty(); })) {
    if (until_deadline && !may_wait("an operation timed out behind an earlier operation on the GPU"))
      return false;
  }
  return true;
}

// Throws ThrowsError if the GPU reports an error.
bool Communicator::wait_for_gpu(const Item& item) {
  for (PollingBackoff backoff;; backoff.pause()) {
    Result<bool> is_done = item.operation.producer.done();
    if (!is_done) throw ThrowsError(is_done.error());
    if (*is_done) return wait_for_launched(true);
    if (!may_wait("an operation timed out behind the work on the caller's stream")) return false;
  }
}

// `queue` calls NCCL. `packed_out` receives the result, if there is any.
Communicator::Outcome Communicator::launch(Item& item, const std::function<bool()>& queue,
                                           const Tensor& packed_out, std::vector<int> joined_peers) {
  CollectiveStream& stream = gpu_->stream();
  Launched launched;
  launched.joined_peers = std::move(joined_peers);
  auto give_up = [this](Outcome outcome) {
    abort(*outcome.error);  // Before stop(), whose effects would otherwise be reported as the reason.
    gpu_->stop();
    return outcome;
  };
  // NCCL connects two ranks when both launch their first message, and does not notice if one never will.
  std::optional<Error> lost;
  auto is_peer_lost = [&] { return (lost = lost_peer(item.operation, launched.joined_peers)).has_value(); };
  if (!queue() || !wait_for_nccl(is_peer_lost))
    return give_up(lost ? Outcome{lost, true} : path_failure(item));
  const Tensor& out = item.operation.out;
  try {
    if (packed_out.defined() && packed_out.data() != out.data()) stream.copy(out, packed_out);
  } catch (const std::exception&) {
    return give_up(outcome_of_exception(item));
  }
  launched.finished = stream.fence();
  // Messages are not launched in call order, so other communicators wait until they have finished.
  if (is_collective(item.operation.kind)) item.ticket.record_launch(item.operation, launched.finished);
  if (item.local == Item::Local::no) end(item.operation);
  launched.item = std::move(item);
  std::lock_guard lock(mutex_);
  launched_deadline_ns_ = std::min(launched_deadline_ns_, launched.item.operation.deadline_ns);
  launched_.push_back(std::move(launched));
  launched_changed_.notify_all();
  return {.is_launched = true};
}

// Launches the first of these messages, together with those that join it.
Communicator::Outcome Communicator::launch_message(std::span<Messages::Ended> ended) {
  if (auto why = broken()) return {why, true};
  Messages::Ended& first = ended.front();
  std::vector<StreamPath::Transfer> transfers;
  std::vector<int> joined_peers;
  for (const Messages::Ended& one : ended) {
    if (one.joins_previous == transfers.empty()) break;
    if (one.joins_previous) joined_peers.push_back(one.what.operation.root);
    transfers.push_back({one.what.operation.kind == OpKind::send, one.what.operation.root, one.to_launch});
  }
  auto queue = [&] { return first.joins_previous || gpu_->transfer(transfers); };
  return launch(first.what, queue, first.what.operation.kind == OpKind::send ? Tensor() : first.to_launch,
                std::move(joined_peers));
}

Communicator::Outcome Communicator::launch_self_copy(Item& item) {
  const Tensor& in = item.operation.in;
  const Tensor& out = item.operation.out;
  auto describe = [](const Tensor& tensor) {
    return tensor.defined() ? tensor.describe() : "an undefined tensor";
  };
  if (!in.defined() || !out.defined() || in.device() != device() || out.device() != device() ||
      in.dtype() != out.dtype() || in.shape() != out.shape())
    return {
        Error(ErrorKind::invalid_argument,
              fmt::format("rank {} sends to itself: cannot copy from {} to {}; both must be on {} and have "
                          "the same dtype and shape",
                          options_.rank, describe(in), describe(out), to_string(device())))};
  try {
    item.wait_for_inputs(gpu_->stream());
    auto nothing = [] { return true; };
    return launch(item, nothing, gpu_->pack(in));
  } catch (const std::exception&) {
    return outcome_of_exception(item);
  }
}

}  // namespace troupe
