// The monitor is one thread per process that serves lanes whose own threads are in a long-running method
// (user_code_scope.h). It reads their links, applies posted updates and sends pending output. It never runs
// user code.
//
// It polls every 10 ms, or every 100 µs while there is work. It sleeps when no lane has been in a long method
// for 50 ms, or for a second if its last sleep was short, so an idle process uses no CPU. Owner: the process.
// It starts with the first lane and never exits. Thread-safe. A lane must call leave() before it is
// destroyed.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>

#include "runtime/lane/lane.h"

namespace troupe {

class LaneMonitor {
 public:
  static LaneMonitor& get();

  void leave(Lane& lane);
  // A lane's thread calls this when it enters user code: the first time, while the monitor sleeps, or with
  // unsent output while the monitor polls slowly.
  void expect(Lane& lane, bool hurry);

 private:
  void run();
  Lane::Found poll_lanes();
  bool has_thread_in_user_code();

  std::mutex mutex_;                      // Guards the members below.
  std::map<Lane*, std::uint64_t> lanes_;  // The last seen value of each lane's outing().
  bool started_ = false;

  std::atomic<Lane*> visited_{nullptr};
  std::atomic<std::uint32_t> calls_{0};
  std::atomic<bool> hurried_{false};
};

// The monitor starts at the first call of expect().
extern constinit std::atomic<bool> monitor_is_idle, monitor_is_slow;

}  // namespace troupe
