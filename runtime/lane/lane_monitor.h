// The attendant: one thread of the process that looks after lanes whose own threads are outside
// (user_code_scope.h), in a method that takes long. It reads their links, takes the news that were posted,
// sends what waits to be sent, and runs nothing of anybody's.
//
// It looks every 10 ms, every 100 µs while there is something to do, and rests when nobody was outside for
// long: after 50 ms, or a second when it was called soon after the last rest. A process that waits for calls
// costs nothing so. Owner: the process; it begins with the first lane and never ends. Any thread; a lane
// leaves before it is destroyed.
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
  // A lane's thread has gone outside: for the first time, or while the attendant rests, or with something
  // that has yet to leave while the attendant is slow.
  void expect(Lane& lane, bool hurry);

 private:
  void run();
  Lane::Found go_round();
  bool has_thread_in_user_code();

  std::mutex mutex_;                      // guards what follows
  std::map<Lane*, std::uint64_t> lanes_;  // and the number of the outing that was seen last
  bool started_ = false;

  std::atomic<Lane*> visited_{nullptr};
  std::atomic<std::uint32_t> calls_{0};
  std::atomic<bool> hurried_{false};
};

// It begins when it is called for the first time.
extern constinit std::atomic<bool> monitor_is_idle, monitor_is_slow;

}  // namespace troupe
