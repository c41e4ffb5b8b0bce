// Sleeping and periodic timers.
//
//   co_await troupe::sleep_for(100ms);                       // Suspends the coroutine, not the thread.
//   auto refill = troupe::every(100ms, [this] { fill(); });  // Runs until `refill` is destroyed.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "troupe/future.h"

namespace troupe {

// Returns a future that completes after `time`, on the caller's lane. Thread-safe.
Future<void> sleep_for(std::chrono::nanoseconds time);

// Specifies whether a timer's callback in a durable actor can change the state that save() writes.
enum class TimerAccess : std::uint8_t { read_write, read_only };

// Stops its timer when it is destroyed. It is move-only, and belongs to the actor or program that created it.
class [[nodiscard]] RepeatingTimer {
 public:
  RepeatingTimer() = default;
  RepeatingTimer(RepeatingTimer&&) noexcept = default;
  RepeatingTimer& operator=(RepeatingTimer&& other) noexcept;
  ~RepeatingTimer() { stop(); }
  // The timer's own callback may call this.
  void stop();

  class Schedule;  // This is an implementation detail.

 private:
  friend RepeatingTimer every(std::chrono::nanoseconds period, std::function<void()> work,
                              TimerAccess access);
  std::shared_ptr<Schedule> schedule_;
};

// Calls `work` once per `period`, starting after one period. Missed ticks are skipped, and exceptions are
// logged. Throws InvalidArgument if the period is not positive.
//
// In an actor, each tick is a call: it never runs during a method, and it goes ahead of the calls in the
// mailbox. A durable actor cannot replay `work`, so it calls save() before the first call that follows a
// tick, unless the timer is TimerAccess::read_only. Context::set_repeating_timer() needs no save().
RepeatingTimer every(std::chrono::nanoseconds period, std::function<void()> work, TimerAccess access);
RepeatingTimer every(std::chrono::nanoseconds period, std::function<void()> work);

}  // namespace troupe
