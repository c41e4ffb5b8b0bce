// Tracks the running threads of a lane, so that stopping it can have a time limit. Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

#include "core/base/thread_sanitizer.h"
#include "runtime/call/current.h"

namespace troupe {

class LaneThreads {
 public:
  // Each thread creates one on its stack, before it runs the lane.
  class Member {
   public:
    explicit Member(LaneThreads& threads);
    ~Member();
    Member(const Member&) = delete;
    Member& operator=(const Member&) = delete;

   private:
    tsan::LibraryScope hidden_;
    LaneThreads& threads_;
    bool has_signal_stack_ = false;
    std::array<char, 64 << 10> signal_stack_;  // The handler of a stack overflow runs here.
  };

  // Returns false if a thread is still running at the deadline.
  bool wait_for_exit(std::chrono::steady_clock::time_point deadline);
  // Names the code of each running thread. The threads must not be making progress.
  std::vector<std::string> describe();

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<const Current*> running_;
};

}  // namespace troupe
