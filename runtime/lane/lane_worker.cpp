// Threads of a worker's lane: one runs it, spares take over when an actor blocks; and waiting inside of a
// call (lane.h).
#include <algorithm>
#include <system_error>

#include "core/os/stack.h"
#include "core/os/thread_separation.h"
#include "runtime/call/call_state.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/lane_internal.h"

namespace troupe {
namespace {

constexpr int kReplyPolls = 20;  // In polling budgets. The actor that replies may have to wait for a CPU.

}  // namespace

using namespace lane_internal;

void Lane::loop() {
  LaneThreads::Member member(live_threads_);
  take_baton();
  current_lane = this;
  while (!stopping_) {
    bool progress = turn();
    if (contenders_.load(std::memory_order_relaxed) > 0) yield_baton();
    if (runners_ > 1 && !progress) {
      // The other runner may sleep already: links that became busy since must ring it.
      if (arm()) park();
      continue;
    }
    if (waits_on_one_cpu == kWaitsBeforeStepping && options_.poll.count() > 0 && move_to_idle_cpu())
      polling_.polled(true);
    if (progress || poll(nullptr)) continue;
    bool quiet = arm();
    if (quiet && !stopping_) {
      next_wake_ = wake_time(0);
      sleep(timeout_until(next_wake_));
    }
    rings_.store(false, std::memory_order_relaxed);
    disarm();
  }
  --runners_;
  spare_called_.notify_all();
  drop_baton();
  kick();  // another runner may sleep
}

void Lane::park() {
  --runners_;
  ++spares_;
  std::unique_lock lock(baton_, std::adopt_lock);
  spare_called_.wait(lock, [this] { return spares_wanted_ > 0 || stopping_; });
  if (spares_wanted_ > 0) {
    --spares_wanted_;
  } else {
    --spares_;
    ++runners_;
  }
  lock.release();
}

bool Lane::add_spare() {
  if (threads_.size() >= static_cast<std::size_t>(kMaxSpares)) return false;
  try {
    threads_.emplace_back([this] { loop(); });
    return true;
  } catch (const std::system_error&) {  // the system has no room for another thread
    return false;
  }
}

bool Lane::wait_handing_off(CallState& state, std::int64_t limit) {
  flush();
  // Handing the lane to another thread and back takes longer than a quick reply. So while the lane has
  // nothing else to run, this thread polls for the reply itself, and yields the CPU to the actor that
  // computes it.
  auto is_alone = [&] {
    return runners_ == 1 && ready_.empty() && contenders_.load(std::memory_order_relaxed) == 0 && !stopping_;
  };
  auto budget = &state.lane() == this && is_alone() ? polling_.next_wait() : std::chrono::microseconds(0);
  if (budget.count() > 0) {
    std::int64_t end = steady_ns() + kReplyPolls * std::chrono::nanoseconds(budget).count();
    if (limit != 0) end = std::min(end, limit);
    do {
      std::this_thread::yield();
      tasks_.run_all();
      receive();
      // A method that makes one quick call after another never lets the lane take a turn.
      if (!deadlines_.empty()) fire_deadlines();
      if (closing_ || cpu_ticks() - watched_ > kLongTurn) look_after();
      flush();
    } while (!state.done() && is_alone() && steady_ns() < end);
    polling_.polled(state.done());
    if (state.done()) return true;
  }
  if (runners_ > 1) {
    // Another thread came back from a wait, and has yet to park: it goes on with the lane. If it sleeps it
    // knows nothing of what this one has begun.
    --runners_;
    kick();
  } else if (spares_ > 0) {
    --spares_;
    ++spares_wanted_;
    spare_called_.notify_one();
  } else if (!add_spare()) {
    return drive_nested(state, limit);
  }
  // The spare counts as the runner in this thread's place.
  drop_baton();
  bool done = state.sleep_until_done(limit == 0 ? -1 : std::max<std::int64_t>(limit - steady_ns(), 0));
  take_baton();
  ++runners_;
  return done;
}

// Whatever else the lane runs meanwhile may wait too, on top of this.
bool Lane::drive_nested(CallState& state, std::int64_t limit) {
  if (stack_is_low()) return refuse_to_wait(state);
  while (!state.done()) {
    bool progress = turn();
    if (state.done() || stopping_) break;
    if (contenders_.load(std::memory_order_relaxed) > 0) yield_baton();
    if (limit != 0 && steady_ns() >= limit) break;
    if (wake_driver()) continue;
    if (progress || poll(&state)) continue;
    if (arm() && !state.done() && !stopping_) {
      std::int64_t at = wake_time(limit);
      if (!options_.drivable) next_wake_ = at;
      int timeout = timeout_until(at);
      // A state of another lane rings nobody here, and in the driver another thread may take the ring.
      if (&state.lane() != this || options_.drivable) timeout = 1;
      sleep(timeout);
    }
    rings_.store(options_.drivable, std::memory_order_relaxed);
    disarm();
  }
  return state.done();
}

bool Lane::refuse_to_wait(CallState& state) {
  Error why(ErrorKind::overloaded,
            "too many methods are blocked in get() on one thread, and its stack is full: use co_await, or "
            "run the actors in separate processes");
  if (&state.lane() == this) {
    routes_->abandon(state, why);
    return true;
  }
  state.lane().post_function(
      [state = Ref<CallState>::share(&state), why] { state->lane().routes().abandon(*state, why); });
  while (!state.done() && !stopping_) {
    drop_baton();
    state.sleep_until_done(1'000'000);
    take_baton();
  }
  return state.done();
}

}  // namespace troupe
