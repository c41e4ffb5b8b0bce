// What a Future and the runtime share of one call: the result, once it is there, and who waits for it.
//
// Owner: counted references (the Future, the lane's table of calls in flight, a queued call). Thread:
// finished only under the baton of its lane; looked at, waited for and given a continuation by any thread. A
// state is finished exactly once; later attempts are ignored, so a late reply after a deadline does no harm.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "core/base/error.h"
#include "core/base/owned.h"
#include "core/base/pool.h"
#include "core/base/ref.h"
#include "core/base/thread_sanitizer.h"
#include "core/codec/buffer.h"
#include "runtime/lane/runnable.h"

namespace troupe {

class Lane;
class Peer;
struct QueuedCall;

class CallState : public Pooled {
 public:
  enum Status : std::uint32_t { kPending = 0, kValue = 1, kFailed = 2 };

  explicit CallState(Lane& lane);
  CallState(const CallState&) = delete;

  void retain() { count_.fetch_add(1, std::memory_order_relaxed); }
  void release() {
    if (count_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete this;
  }

  // Returns whether a reference exists besides the caller's.
  bool is_shared() const { return count_.load(std::memory_order_acquire) > 1; }
  // Marks a call that takes something for its caller, such as an item or a permit. Unlike other calls, it
  // does not outlive the program. Any thread.
  void cancel_at_exit() { is_canceled_at_exit_.store(true, std::memory_order_relaxed); }
  bool is_canceled_at_exit() const { return is_canceled_at_exit_.load(std::memory_order_relaxed); }
  // Makes the completion of the call visible to ThreadSanitizer (core/base/thread_sanitizer.h).
  void acquire_completion() const { tsan::acquire(&word_); }

  // How often wait_any() has preferred another future since this one was done.
  std::atomic<std::uint32_t>& times_skipped() { return times_skipped_; }

  Lane& lane() const { return *lane_; }
  Status status() const { return static_cast<Status>(word_.load(std::memory_order_acquire) & kStatusMask); }
  bool done() const { return status() != kPending; }
  // When failed. A method's exception that nobody has asked for is logged when this ends.
  const Error& error() const {
    heeded_.store(true, std::memory_order_relaxed);
    return *error_;
  }

  // Runs `next` on the state's lane once it is done; at most one. Any thread.
  void set_continuation(Runnable* next);
  // Call it before the state is done if its continuation does not count as a reader of the error.
  void expect_reader() { heeded_.store(false, std::memory_order_relaxed); }
  // Before it is done: takes the continuation back; false when it was scheduled already. On the lane.
  bool clear_continuation();
  // For watch.h: its end is told to the watcher; false when it is done. Any thread.
  bool mark_watched();

  // A thread that neither holds nor may take the baton sleeps here until done or `nanoseconds` have passed.
  bool sleep_until_done(std::int64_t nanoseconds);

  // Under the baton, by someone who holds a reference: a waiting thread drops its own as soon as it sees the
  // status. Decodes the reply and finishes; a reply that does not decode fails the state.
  void finish_from(Reader& reply);
  void finish_value();  // the derived class has stored the value
  void fail(Error error);
  // Any thread: ends this and all that it is made of, and tells those who work on it.
  void cancel(const Error& why);
  // Streams take items; others ignore them.
  virtual void take_item(Reader&) {}
  // The calls without which this cannot be done: itself, or what it is made of. Who waits for it waits for
  // them, which is how cycles are found.
  void add_needed(std::vector<CallState*>& calls);
  // Adds the states on this lane that this one waits for directly.
  virtual void add_awaited(std::vector<CallState*>&) {}
  // What this is made of, which is cancelled with it. Each is there until this has heard of its end.
  virtual void add_sources(std::vector<CallState*>&) {}
  // Of a stream: how many items have come.
  virtual std::optional<std::uint64_t> items() const { return {}; }
  // Called by a thread that is about to wait for this, on no lane: it may do some of the work itself, for a
  // short time, until `limit` at most (steady nanoseconds, 0: none).
  virtual void help(std::int64_t) {}
  // A continuation that is to finish this waits for `state` meanwhile; null: no longer.
  virtual void follow(CallState*) {}

  // Fields of the runtime, used under the baton only.
  struct InFlight {
    Peer* peer = nullptr;    // whose table holds the call, or null
    Lane* lane = nullptr;    // of this process, where it was sent last
    std::uint64_t id = 0;    // the number in that table
    std::uint64_t call = 0;  // unique in this process: names the call in chains, orders it; 0: no call
    ActorId target;
    std::uint32_t timer = 0;             // place in the lane's heap + 1
    std::uint32_t incarnation = 0;       // to which it was sent within this process; others do not answer it
    detail::Owned<QueuedCall> retained;  // to send it again, while retries are left
  };
  InFlight in_flight;

 protected:
  virtual ~CallState();
  virtual void decode_value(Reader& reply) = 0;

 private:
  static constexpr std::uint32_t kStatusMask = 3, kSleeper = 4, kWatched = 8;
  void finish(Status status);
  void tell(std::uint32_t before);  // who sleeps or watches

  std::atomic<std::uint32_t> count_{1};
  std::atomic<std::uint32_t> word_{kPending};
  std::atomic<Runnable*> continuation_{nullptr};
  mutable std::atomic<bool> heeded_{false};
  std::atomic<bool> is_canceled_at_exit_{false};
  std::atomic<std::uint32_t> times_skipped_{0};
  Lane* lane_;
  detail::Owned<Error> error_;
};

}  // namespace troupe
