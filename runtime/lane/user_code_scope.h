// A thread leaves its lane while it runs a user's method, because the method may run indefinitely, and the
// I/O of its calls must not wait for it. The thread keeps the lane's lock but lends it to the monitor, which
// serves lanes with long-running methods. Each library call of the method takes the lock back temporarily.
//
// Both guards live on the stack of the lane's thread. They do nothing on other threads, on a lane that is
// stepped manually, and when they are nested.
#pragma once

#include "core/base/thread_sanitizer.h"

namespace troupe {

class Lane;

// Returns whether this thread is the monitor, and has borrowed a lane from a running method.
bool is_monitor_thread();

// Encloses user code.
class Outside {
 public:
  Outside();
  ~Outside();
  Outside(const Outside&) = delete;
  Outside& operator=(const Outside&) = delete;

 private:
  Lane* lane_;
  tsan::ProgramScope shown_{lane_};
};

// Encloses library code that user code calls.
class Inside {
 public:
  Inside();
  ~Inside();
  Inside(const Inside&) = delete;
  Inside& operator=(const Inside&) = delete;
  bool was_outside() const { return lane_ != nullptr; }

 private:
  Lane* lane_;
  tsan::LibraryScope hidden_{lane_};
};

}  // namespace troupe
