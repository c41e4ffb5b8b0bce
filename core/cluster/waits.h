// What the code of one process is waiting for. The head combines these reports to find deadlocks
// (docs/design/deadlocks.md). They are plain values, which any thread may use.
//
// A report errs in one direction only: a wait that cannot be described counts as one that will end.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "core/base/ids.h"

namespace troupe {

// Something whose progress would end a wait.
struct WaitTarget {
  enum class Kind : std::uint8_t {
    call,     // The reply of the actor `id` to the call with that number.
    actor,    // The actor `id` has started, and can take another call.
    gang,     // The gang `id` has been placed.
    job,      // The batch job or array `id` has finished.
    threads,  // Any other thread of the process continues.
  };
  Kind kind = Kind::threads;
  std::uint64_t id = 0;
  std::uint64_t call = 0;  // It is unique within the calling process.

  auto operator<=>(const WaitTarget&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
};

// The unit that can be failed to break a deadlock. Any one of its targets satisfies it.
struct AwaitedRequest {
  std::uint64_t key = 0;  // It stays the same for as long as nothing about the wait changes.
  std::vector<WaitTarget> targets;
};

// A piece of code that has started and has not finished.
struct Wait {
  enum class Role : std::uint8_t {
    method,      // A running call of `actor`.
    thread,      // Any other code. With `actor`, it is a constructor, a destructor or a continuation.
    dependency,  // A thread without which the program cannot finish, whatever its other code does.
  };
  Role role = Role::thread;
  ActorId actor;
  // These identify the call of a method. Both are 0 if a thread of another process has made it, and `caller`
  // is also 0 if a thread of this process has.
  ActorId caller;
  std::uint64_t call = 0;
  std::vector<AwaitedRequest> requests;  // It needs all of them. Without any, it can continue.
  bool has_long_timeout = false;         // It is worth a warning, but will end by itself.
};

struct WaitReport {
  // A process that has more only reports that it is active.
  static constexpr std::size_t kMaxWaits = 2'000, kMaxTargets = 20'000;
  static WaitReport active() { return {true, true, {}, {}}; }

  // The process may act without any of its waits ending, for example because it has a timer.
  bool is_active = false;
  bool has_running_thread = false;  // A thread runs, sleeps or does I/O.
  std::vector<Wait> waits;
  std::vector<ActorId> backlogged;  // These actors have calls in their mailboxes. The head gets them sorted.
};

}  // namespace troupe
