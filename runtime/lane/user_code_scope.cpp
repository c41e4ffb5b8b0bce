// Switches a lane's thread between the lane and user code (user_code_scope.h).
#include "runtime/lane/user_code_scope.h"

#include <unistd.h>

#include <cstdio>
#include <thread>

#include "core/os/cpu.h"
#include "core/os/heavy_fence.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/lane/lane_internal.h"
#include "runtime/lane/lane_monitor.h"

namespace troupe {

using namespace lane_internal;

namespace {

constinit thread_local Lane* outside_of = nullptr;
constinit thread_local bool is_monitoring =
    false;  // This thread has borrowed a lane, and cannot lend it again.

}  // namespace

bool is_monitor_thread() { return is_monitoring; }

Lane* Lane::own() { return current_lane != nullptr ? current_lane : outside_of; }

// It is inline because it runs several times for each call.
[[gnu::always_inline]] inline void Lane::go_outside() {
  outing_.store(outing_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  bool known = known_to_attendant_, hurry = hurried_;
  if (!known) [[unlikely]]
    known_to_attendant_ = true;
  current_lane = nullptr;
  outside_of = this;
  outside_.store(true, std::memory_order_release);
  light_fence();  // The monitor sets `monitor_is_idle`, and then checks for threads in user code.
  if (monitor_is_idle.load(std::memory_order_relaxed) || !known || hurry) [[unlikely]]
    call_attendant(known, hurry);
}

void Lane::call_attendant(bool known, bool hurry) {
  tsan::LibraryScope hidden;
  if (monitor_is_idle || !known || (hurry && monitor_is_slow)) LaneMonitor::get().expect(*this, hurry);
}

// Each side stores its own flag and then loads the other's, so at least one sees the other. This side does so
// for every call and the monitor only occasionally, so the monitor pays for the heavy fence.
[[gnu::always_inline]] inline void Lane::come_inside() {
  outside_.store(false, std::memory_order_relaxed);
  light_fence();
  if (visited_.load(std::memory_order_acquire)) [[unlikely]]
    wait_for_attendant();
  outside_of = nullptr;
  current_lane = this;
}

void Lane::forget_thread() { current_lane = outside_of = nullptr; }

void Lane::orphan() {
  orphaned_ = true;
  rings_ = false;   // No other lane is woken.
  visited_ = true;  // A thread that returns from a method exits.
}

std::vector<std::string> Lane::abandon() {
  abandoned_ = true;
  if (lends()) LaneMonitor::get().leave(*this);
  visited_ = true;  // A thread that leaves user code blocks.
  heavy_fence();
  (void)is_outside();  // This makes the thread's context visible.
  return live_threads_.describe();
}

void Lane::wait_for_attendant() const {
  if (orphaned_) {
    std::fputs("troupe: a forked process returned from its parent's actor method and is exiting\n", stderr);
    ::_exit(1);
  }
  for (int spins = 0; visited_.load(std::memory_order_acquire); ++spins) {
    if (abandoned_)
      ::pause();
    else if (spins < 1000)
      cpu_relax();
    else
      std::this_thread::yield();
  }
}

Lane::Found Lane::attend() {
  if (!is_outside() || abandoned_) return Found::nobody_out;
  visited_.store(true, std::memory_order_relaxed);
  heavy_fence();
  auto found = Found::nobody_out;
  if (outside_.load(std::memory_order_acquire)) {
    current_lane = this;
    is_monitoring = true;
    tsan::acquire(this);
    bool calls = routes_->size() > 0 || backlogged_ || !dirty_.empty();
    found = look_after() ? Found::something : calls ? Found::nothing : Found::nobody_waits;
    tsan::release(this);
    is_monitoring = false;
    current_lane = nullptr;
  }
  visited_.store(false, std::memory_order_release);
  return found;
}

Outside::Outside() : lane_(current_lane) {
  if (lane_ != nullptr && (!lane_->lends() || is_monitoring)) [[unlikely]]
    lane_ = nullptr;
  if (lane_ != nullptr) lane_->go_outside();
}

Outside::~Outside() {
  if (lane_ != nullptr) lane_->come_inside();
}

Inside::Inside() : lane_(outside_of) {
  if (lane_ != nullptr) lane_->come_inside();
}

Inside::~Inside() {
  if (lane_ != nullptr) lane_->go_outside();
}

}  // namespace troupe
