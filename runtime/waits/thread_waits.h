// Makes the waits of all threads visible to the deadlock detector, without slowing the waits down.
//
// A ThreadWait lives on the stack of the waiting thread. Any thread may call blocked_threads().
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <span>
#include <vector>

#include "core/base/ids.h"
#include "core/base/ref.h"
#include "runtime/call/call_state.h"
#include "runtime/call/current.h"

namespace troupe {

struct BlockedThread {
  pid_t thread = 0;
  std::uint64_t serial = 0;  // It counts the waits of this thread.
  ActorId actor;
  const Invocation* method = nullptr;  // If a method waits, this identifies it. It may dangle.
  Ref<CallState> state;                // It is null if the thread waits for batch jobs.
  std::vector<std::uint64_t> jobs;
  std::int64_t limit = 0;  // In steady nanoseconds, or 0 for none.
};

// Returns the threads whose innermost wait is for a future of that lane, which the caller must have locked.
// With a null lane, it returns those that wait for batch jobs.
std::vector<BlockedThread> blocked_threads(const Lane* lane);

class ThreadWait {
 public:
  ThreadWait(CallState& state, const Current& code, std::int64_t limit);
  explicit ThreadWait(std::span<const std::uint64_t> jobs);  // It needs all of them, and has no timeout.
  ~ThreadWait();
  ThreadWait(const ThreadWait&) = delete;
  ThreadWait& operator=(const ThreadWait&) = delete;

 private:
  friend std::vector<BlockedThread> blocked_threads(const Lane* lane);
  struct Slot;
  void publish();

  CallState* state_ = nullptr;
  Current code_;
  std::span<const std::uint64_t> jobs_;
  std::int64_t limit_ = 0;
  std::uint64_t serial_ = 0;
  Slot* slot_ = nullptr;
  const ThreadWait* outer_ = nullptr;
};

}  // namespace troupe
