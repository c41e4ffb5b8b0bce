// Operations on a GPU. The communicator's thread launches an operation and goes on with the next. A second
// thread watches the launched operations, in order, until each has finished or has to be aborted.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "runtime/device/current_stream.h"
#include "runtime/device/devices.h"
#include "runtime/group/communicator.h"
#include "runtime/group/mesh_state.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

constexpr std::chrono::milliseconds kCheckInterval{2};
constexpr std::int64_t kPeerCheckIntervalNs = 20'000'000;
// The progress of a kernel cannot be observed. A rank that left has probably finished its part, so its peers
// get this multiple of CommunicatorOptions::standstill to finish theirs.
constexpr int kPatienceAfterLeaving = 10;

class PollingBackoff {
 public:
  void pause() {
    std::this_thread::sleep_for(pause_);
    pause_ = std::min(2 * pause_, kLongest);
  }
  bool is_at_maximum() const { return pause_ == kLongest; }

 private:
  static constexpr std::chrono::microseconds kLongest{500};
  std::chrono::microseconds pause_{5};
};

}  // namespace

// It runs on the caller's thread. A tensor on a wrong device is reported by the consistency check.
void Communicator::record_producer(Operation& operation) const {
  if (options_.device.is_cpu()) return;
  const Tensor& tensor = operation.gives(options_.rank) ? operation.in : operation.out;
  if (!tensor.defined()) return;
  auto devices = Devices::get();
  if (devices && (*devices)->memory().check(tensor.device()))
    operation.producer = current_work((*devices)->driver(), tensor.device().index);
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

bool Communicator::wait_for_nccl() {
  for (PollingBackoff backoff;;) {
    if (auto state = gpu_->state(); state != StreamPath::State::launching)
      return state == StreamPath::State::ready;
    if (!may_wait("an operation timed out while NCCL connected the ranks; set NCCL_DEBUG=INFO for details"))
      return false;
    if (!backoff.is_at_maximum() || !messages_ || messages_->empty()) {
      backoff.pause();
      continue;
    }
    // NCCL may be waiting for a peer that cannot launch before this rank has answered another note.
    messages_->read_notes();
    open_mesh_->advance(steady_ns());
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

// `queue` calls NCCL. `packed_out` receives the result, if there is any.
Communicator::Outcome Communicator::launch(Item& item, const std::function<bool()>& queue,
                                           const Tensor& packed_out) {
  CollectiveStream& stream = gpu_->stream();
  Launched launched;
  launched.started = stream.fence();
  auto give_up = [this](Outcome outcome) {
    abort(*outcome.error);  // Before stop(), whose effects would otherwise be reported as the reason.
    gpu_->stop();
    return outcome;
  };
  if (!queue() || !wait_for_nccl()) return give_up(path_failure(item));
  const Tensor& out = item.operation.out;
  try {
    if (packed_out.defined() && packed_out.data() != out.data()) stream.copy(out, packed_out);
  } catch (const std::exception&) {
    return give_up(outcome_of_exception(item));
  }
  launched.finished = stream.fence();
  // Messages are not launched in call order, so other communicators wait until they have finished.
  if (is_collective(item.operation.kind)) item.ticket = {};
  if (item.local == Item::Local::no) end(item.operation);
  launched.item = std::move(item);
  std::lock_guard lock(mutex_);
  launched_deadline_ns_ = std::min(launched_deadline_ns_, launched.item.operation.deadline_ns);
  launched_.push_back(std::move(launched));
  launched_changed_.notify_all();
  return {.is_launched = true};
}

Communicator::Outcome Communicator::launch_message(Item& item, const Tensor& packed) {
  if (auto why = broken()) return {*why, true};
  bool sends = item.operation.kind == OpKind::send;
  auto queue = [&] { return gpu_->transfer(sends, item.operation.root, packed); };
  return launch(item, queue, sends ? Tensor() : packed);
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
    gpu_->stream().wait_for(item.operation.producer);
    item.is_on_stream = true;
    auto nothing = [] { return true; };
    return launch(item, nothing, gpu_->pack(in));
  } catch (const std::exception&) {
    return outcome_of_exception(item);
  }
}

void Communicator::watch_launched() {
  std::unique_lock lock(mutex_);
  for (;;) {
    launched_changed_.wait(lock, [&] { return stops_watching_ || !launched_.empty(); });
    if (launched_.empty()) return;
    Launched& oldest = launched_.front();
    lock.unlock();
    Outcome outcome = await_completion(oldest);
    if (outcome.error) {
      abort(*outcome.error);
      outcome.error = broken();
      gpu_->stop();
    } else {
      oldest.item.is_on_stream = false;
    }
    finish(oldest.item, std::move(outcome.error), -1);
    lock.lock();
    launched_.pop_front();
    launched_changed_.notify_all();
  }
}

// Returns the error that the operation ends with if it does not finish soon, because a rank that it needs is
// gone.
std::optional<Error> Communicator::missing_peer(const Item& item, bool& may_have_finished) {
  int needed = is_collective(item.operation.kind) ? kEveryRank : item.operation.root;
  may_have_finished = true;
  {
    std::lock_guard lock(mutex_);
    for (const Loss& loss : lost_) {
      if (has_left_in_order(loss.why) || (needed != kEveryRank && needed != loss.rank)) continue;
      may_have_finished = false;
      return loss.why;
    }
    if (const Error* why = lost_to(needed)) return *why;
    if (leaving_) return broken_;
  }
  std::vector<int> closed = open_mesh_->closed_peers();
  std::erase_if(closed, [&](int rank) { return needed != kEveryRank && needed != rank; });
  if (closed.empty()) return std::nullopt;
  std::lock_guard lock(mutex_);
  // The peer may have given up because of a third rank.
  if (const Error* why = likely_cause()) {
    may_have_finished = has_left_in_order(*why);
    return *why;
  }
  return connections_lost(options_.rank, "the connection was closed", std::move(closed)).error;
}

Communicator::Outcome Communicator::await_completion(const Launched& launched) {
  const Item& item = launched.item;
  std::int64_t next_peer_check = steady_ns() + kPeerCheckIntervalNs;
  std::int64_t alone_since = 0;
  for (PollingBackoff backoff;; backoff.pause()) {
    // An aborted kernel finishes too, so the state must be read after the fence.
    Result<bool> is_done = launched.finished.done();
    if (!is_done) {
      Error error = is_done.error();
      error.message = fmt::format("{} failed on rank {}: {}", to_string(item.operation.kind), options_.rank,
                                  error.message);
      return {error, true};
    }
    bool has_failed = gpu_->state() == StreamPath::State::failed;
    std::int64_t now = steady_ns();
    std::unique_lock lock(mutex_);
    if (broken_ && (!leaving_ || has_failed)) return {*broken_, true};
    if (has_failed) {
      lock.unlock();
      return nccl_failure();
    }
    if (*is_done) return {};
    if (now >= launched_deadline_ns_) {
      launched_deadline_ns_ = INT64_MAX;
      for (const Launched& one : launched_)
        launched_deadline_ns_ = std::min(launched_deadline_ns_, one.item.operation.deadline_ns);
    }
    bool is_late = now >= launched_deadline_ns_;
    lock.unlock();
    if (!is_late && now < next_peer_check) continue;
    next_peer_check = now + kPeerCheckIntervalNs;
    bool has_started = launched.started.is_over();
    bool may_have_finished = false;
    std::optional<Error> missing = missing_peer(item, may_have_finished);
    if (is_late && missing && !may_have_finished) return {*missing, true};
    if (is_late) {
      std::string text = fmt::format("an operation timed out {}on {}",
                                     has_started ? "" : "behind earlier work ", to_string(device()));
      return {late(item, {Error(ErrorKind::deadline_exceeded, text), {}, false}), true};
    }
    if (!missing || !has_started) continue;
    if (alone_since == 0) alone_since = now;
    if (now - alone_since >= options_.standstill.count() * (may_have_finished ? kPatienceAfterLeaving : 1))
      return {*missing, true};
  }
}

}  // namespace troupe
