#include "runtime/lane/lane_monitor.h"

#include <algorithm>
#include <system_error>
#include <thread>

#include "core/base/clock.h"
#include "core/os/futex.h"
#include "core/os/heavy_fence.h"
#include "core/os/signals.h"

namespace troupe {
namespace {

constexpr std::int64_t kUs = 1'000;
constexpr std::int64_t kQuick = 100 * kUs, kQuiet = 1'000 * kUs, kSlow = 10'000 * kUs,
                       kShortIdle = 50'000 * kUs, kIdle = 1'000'000 * kUs;

}  // namespace

constinit std::atomic<bool> attendant_rests{true}, attendant_is_slow{true};

Attendant& Attendant::get() {
  static Attendant* const attendant = new Attendant;  // its thread outlives main
  return *attendant;
}

void Attendant::leave(Lane& lane) {
  {
    std::lock_guard lock(mutex_);
    lanes_.erase(&lane);
  }
  while (visited_.load() == &lane) std::this_thread::yield();
}

void Attendant::expect(Lane& lane, bool hurry) {
  {
    std::lock_guard lock(mutex_);
    lanes_.emplace(&lane, 0);
    if (!started_) {
      try {
        thread_without_signals([this] { run(); }).detach();
        started_ = true;
      } catch (const std::system_error&) {
        return;  // no room for another thread: the next one tries again, and methods look by themselves
      }
    }
  }
  attendant_rests = false;
  if (hurry) {
    attendant_is_slow = false;
    hurried_ = true;
  }
  calls_.fetch_add(1);
  futex_wake_all(calls_);
}

// Looking after a lane may take long, and others come and leave meanwhile.
Lane::Found Attendant::go_round() {
  auto found = Lane::Found::nobody_out;
  std::unique_lock lock(mutex_);
  for (auto at = lanes_.begin(); at != lanes_.end();) {
    Lane* lane = at->first;
    std::uint64_t outing = lane->outing();
    if (std::exchange(at->second, outing) == outing) {
      visited_ = lane;
      lock.unlock();
      found = std::max(found, lane->attend());
      visited_ = nullptr;
      lock.lock();
    }
    at = lanes_.upper_bound(lane);
  }
  return found;
}

bool Attendant::somebody_is_outside() {
  std::lock_guard lock(mutex_);
  return std::any_of(lanes_.begin(), lanes_.end(), [](const auto& one) { return one.first->is_outside(); });
}

void Attendant::run() {
  std::int64_t pause = hurried_.exchange(false) ? kQuick : kSlow, idle = 0, patience = kShortIdle, rested = 0;
  for (;;) {
    std::uint32_t calls = calls_.load();
    auto found = go_round();
    bool quick = found == Lane::Found::something;
    bool calm = found == Lane::Found::nobody_out || found == Lane::Found::nobody_waits;
    idle = found == Lane::Found::nobody_out ? idle + pause : 0;
    pause = quick ? kQuick : std::min(2 * pause, calm ? kSlow : kQuiet);
    attendant_is_slow = pause > 2 * kQuick;
    bool rests = idle >= patience;
    if (rests) {
      // Whoever goes outside from now on calls, and who has before is seen.
      attendant_rests = true;
      heavy_fence();
      if (somebody_is_outside()) {
        attendant_rests = rests = false;
        idle = 0;
      }
      rested = steady_ns();
    }
    futex_wait(calls_, calls, rests ? -1 : pause);
    if (calls_.load() == calls) continue;
    if (rests) patience = steady_ns() - rested < kIdle ? kIdle : kShortIdle;
    bool hurry = hurried_.exchange(false);
    pause = hurry ? kQuick : kSlow;
    idle = 0;
    attendant_rests = false;
    attendant_is_slow = !hurry;
  }
}

}  // namespace troupe
