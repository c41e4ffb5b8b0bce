// What a call to a durable actor carries besides: its caller's number for it, and its place in the journal.
//
// Owner: the invocation. Thread: the actor's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "core/base/ids.h"
#include "core/base/pool.h"

namespace troupe {

struct Remembered;

// Who numbers calls: a lane of a process.
constexpr std::uint64_t caller_id(ProcessId process, int lane) {
  return process.value << 8 | static_cast<unsigned>(lane & 0xff);
}

// A durable actor numbers its journaled calls under an ID with this bit, which no process has.
inline constexpr std::uint64_t kDurableCaller = std::uint64_t{1} << 63;

// The ticks of durable timers have this caller, which no process has, and the timer's ID as their number.
inline constexpr std::uint64_t kTimerCaller = 1;

// A call that this many incarnations have left unanswered may be what ends them.
inline constexpr std::uint8_t kResendsBeforeSuspicion = 2;

// How the caller names a call: it may come again, and must run once.
struct CallNumber {
  std::uint64_t caller = 0;    // process and lane
  std::uint64_t sequence = 0;  // grows with each call of the caller; 0: the call has no number
  std::uint64_t floor = 0;     // the caller has its answers to all calls to this actor below
  std::uint8_t resends = 0;    // How often an incarnation has ended without answering it.
  bool is_tell = false;        // The reply only confirms it, and it runs even if its caller exits.
};

struct OnceCall : Pooled {
  OnceCall(const CallNumber& n, std::span<const std::byte> a) : number(n), args(a.begin(), a.end()) {}
  CallNumber number;
  std::uint64_t position = 0;                // in the journal, once it runs; 0: not in it
  std::shared_ptr<const Remembered> answer;  // it has run before
  std::vector<std::byte> args;               // until it is journaled

  // Such callers have no typed result to which a reply within the process could be moved.
  bool takes_bytes() const { return number.is_tell || (number.caller & kDurableCaller) != 0; }
};

}  // namespace troupe
