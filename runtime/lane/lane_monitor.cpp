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

constinit std::atomic<bool> monitor_is_idle{true}, monitor_is_slow{true};

LaneMonitor& LaneMonitor::get() {
  static LaneMonitor* const monitor = new LaneMonitor;  // its thread outlives main
  return *monitor;
}

void LaneMonitor::leave(Lane& lane) {
  {
    std::lock_guard lock(mutex_);
    lanes_.erase(&lane);
  }
  while (visited_.load() == &lane) std::this_thread::yield();
}

void LaneMonitor::expect(Lane& lane, bool hurry) {
  {
    std::lock_guard lock(mutex_);
    lanes_.emplace(&lane, 0);
    if (!started_) {
      try {
        thread_without_signals([this] { run(); }).detach();
        started_ = true;
      } catch (const std::system_error&) {
        return;  // No thread is available. The next call retries, and methods poll by themselves.
      }
    }
  }
  monitor_is_idle = false;
  if (hurry) {
    monitor_is_slow = false;
    hurried_ = true;
  }
  calls_.fetch_add(1);
  futex_wake_all(calls_);
}

// Serving a lane may take long, and other lanes may be added or removed meanwhile.
Lane::Found LaneMonitor::poll_lanes() {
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

bool LaneMonitor::has_thread_in_user_code() {
  std::lock_guard lock(mutex_);
  return std::any_of(lanes_.begin(), lanes_.end(), [](const auto& one) { return one.first->is_outside(); });
}

void LaneMonitor::run() {
  std::int64_t pause = hurried_.exchange(false) ? kQuick : kSlow, idle = 0, timeout = kShortIdle,
               slept_at = 0;
  for (;;) {
    std::uint32_t calls = calls_.load();
    auto found = poll_lanes();
    bool quick = found == Lane::Found::something;
    bool calm = found == Lane::Found::nobody_out || found == Lane::Found::nobody_waits;
    idle = found == Lane::Found::nobody_out ? idle + pause : 0;
    pause = quick ? kQuick : std::min(2 * pause, calm ? kSlow : kQuiet);
    monitor_is_slow = pause > 2 * kQuick;
    bool sleeps = idle >= timeout;
    if (sleeps) {
      // A thread that enters user code from now on wakes the monitor. The check below sees earlier ones.
      monitor_is_idle = true;
      heavy_fence();
      if (has_thread_in_user_code()) {
        monitor_is_idle = sleeps = false;
        idle = 0;
      }
      slept_at = steady_ns();
    }
    futex_wait(calls_, calls, sleeps ? -1 : pause);
    if (calls_.load() == calls) continue;
    if (sleeps) timeout = steady_ns() - slept_at < kIdle ? kIdle : kShortIdle;
    bool hurry = hurried_.exchange(false);
    pause = hurry ? kQuick : kSlow;
    idle = 0;
    monitor_is_idle = false;
    monitor_is_slow = !hurry;
  }
}

}  // namespace troupe
