// The thread that watches the launched GPU operations, in order, until each has finished on all of its ranks
// or has to be aborted.
#include <fmt/core.h>

#include <algorithm>

#include "core/base/clock.h"
#include "runtime/device/polling_backoff.h"
#include "runtime/group/communicator.h"
#include "runtime/group/mesh_state.h"
#include "runtime/group/nccl_path.h"

namespace troupe {
namespace {

constexpr std::int64_t kPeerCheckIntervalNs = 20'000'000;
// How long each launched operation of a rank that has left may still take.
constexpr std::int64_t kTimeoutAfterLeavingNs = 10'000'000'000;

}  // namespace

void Communicator::watch_launched() {
  std::unique_lock lock(mutex_);
  for (;;) {
    launched_changed_.wait(lock, [&] { return stops_watching_ || !launched_.empty(); });
    if (launched_.empty()) return;
    Launched& oldest = launched_.front();
    lock.unlock();
    std::optional<Error> error = await_kernel(oldest);
    if (!error) {
      oldest.item.is_on_stream = false;
      error = await_peers(oldest.item);
    }
    if (error) {
      abort(*error);
      error = broken();
      gpu_->stop();
    }
    finish(oldest.item, std::move(error), -1);
    lock.lock();
    launched_.pop_front();
    launched_changed_.notify_all();
  }
}

// Checks for an abort, a deadline and a lost rank. `doomed_since` is the caller's, and starts at 0.
// `patience_ns` is the time that the operation may still take after a rank that it needs is lost.
std::optional<Error> Communicator::reason_to_stop(const Item& item, std::int64_t& doomed_since,
                                                  std::int64_t patience_ns) {
  std::int64_t now = steady_ns();
  std::unique_lock lock(mutex_);
  if (broken_ && !leaving_) return broken_;
  const Error* loss = lost_to(is_collective(item.operation.kind) ? kEveryRank : item.operation.root);
  if (doomed_since == 0 && (loss != nullptr || broken_)) doomed_since = now;
  // A rank that has left may have given up because of an earlier death.
  if (loss != nullptr && now - doomed_since >= patience_ns)
    return has_left_in_order(*loss) ? *likely_cause() : *loss;
  if (broken_ && now - doomed_since >= kTimeoutAfterLeavingNs) return broken_;
  if (now < launched_deadline_ns_) return std::nullopt;
  launched_deadline_ns_ = INT64_MAX;
  for (const Launched& one : launched_)
    launched_deadline_ns_ = std::min(launched_deadline_ns_, one.item.operation.deadline_ns);
  if (now < launched_deadline_ns_) return std::nullopt;
  lock.unlock();
  std::string text = fmt::format("an operation timed out on {}, or behind earlier work on the GPU of a rank",
                                 to_string(device()));
  return late(item, {Error(ErrorKind::deadline_exceeded, text), {}, false});
}

// No rank completes an operation before all of its kernels have finished. So if a rank is gone now, the
// operation has failed.
std::optional<Error> Communicator::await_kernel(const Launched& launched) {
  const Operation& operation = launched.item.operation;
  std::int64_t next_peer_check = steady_ns() + kPeerCheckIntervalNs;
  std::int64_t doomed_since = 0;
  for (PollingBackoff backoff;; backoff.pause()) {
    // An aborted kernel finishes too, so the state must be read after the fence.
    Result<bool> is_done = launched.finished.done();
    if (!is_done)
      return Error(is_done.error().kind, fmt::format("{} failed on rank {}: {}", to_string(operation.kind),
                                                     options_.rank, is_done.error().message));
    if (gpu_->state() == StreamPath::State::failed) return explain_lost_connection(gpu_->failure());
    if (*is_done) return std::nullopt;
    if (auto reason = reason_to_stop(launched.item, doomed_since, 0)) return reason;
    if (steady_ns() < next_peer_check) continue;
    next_peer_check = steady_ns() + kPeerCheckIntervalNs;
    if (auto lost = lost_peer(operation, launched.joined_peers)) return lost;
  }
}

// Returns why a rank that an unfinished operation needs is gone. A rank that gives up closes its connections.
std::optional<Error> Communicator::lost_peer(const Operation& operation,
                                             const std::vector<int>& joined_peers) {
  int needed = is_collective(operation.kind) ? kEveryRank : operation.root;
  std::vector<int> closed = completion_->mesh().closed_peers();
  std::erase_if(closed, [&](int rank) {
    return needed != kEveryRank && rank != needed && std::ranges::count(joined_peers, rank) == 0;
  });
  {
    std::lock_guard lock(mutex_);
    if (!closed.empty() && broken_ && !leaving_) return broken_;
    const Error* loss = lost_to(needed);
    for (int peer : joined_peers) {
      if (loss == nullptr) loss = lost_to(peer);
    }
    if (loss != nullptr) return has_left_in_order(*loss) ? *likely_cause() : *loss;
  }
  if (closed.empty()) return std::nullopt;
  return explain_lost_connection(
      connections_lost(options_.rank, "the connection was closed", std::move(closed)).error);
}

std::optional<Error> Communicator::await_peers(const Item& item) {
  if (item.local != Item::Local::no) return std::nullopt;
  std::optional<Error> reason;
  std::int64_t doomed_since = 0;
  auto may_wait = [&] {
    reason = reason_to_stop(item, doomed_since, options_.standstill.count());
    return !reason;
  };
  if (is_collective(item.operation.kind) ? completion_->confirm_with_all(may_wait)
                                         : completion_->confirm_with(item.operation.root, may_wait))
    return std::nullopt;
  // A peer whose deadline passed first has closed its connections.
  if (reason || !may_wait()) return reason;
  return explain_lost_connection(completion_->mesh().failure()->error);
}

}  // namespace troupe
