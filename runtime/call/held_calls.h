// Keeps the calls of one caller to one actor in order when a call has to wait for its arguments.
//
// Such a call reserves a slot. Later calls of the same caller are held behind the slot until it is released.
//
// The route owns the queues. They are used only under the lock of the route's lane.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <tuple>

#include "core/base/ref.h"
#include "runtime/call/call_state.h"

namespace troupe {

struct QueuedCall;

// Identifies a sequence of calls that must stay in order: a thread, an actor, a function or a continuation.
struct CallerId {
  std::uint64_t owner = 0;
  std::uint64_t serial = 0;

  explicit operator bool() const { return owner != 0 || serial != 0; }
  bool operator<(const CallerId& other) const {
    return std::tie(owner, serial) < std::tie(other.owner, other.serial);
  }
};

struct CallSlot {
  Ref<CallState> turn;    // Completes when all earlier calls of the caller have been sent.
  Ref<CallState> result;  // For a continuation, keeps the address in its CallerId unique.
  bool is_released = false;
};

class HeldCalls {
 public:
  HeldCalls();
  ~HeldCalls();

  bool empty() const { return queues_.empty(); }
  std::size_t count_before(std::uint64_t number) const;  // Of the slots and the calls.
  bool holds(const CallerId& caller) const { return queues_.contains(caller); }

  // `number` is the lane's next call number.
  void reserve(const CallerId& caller, std::uint64_t number, std::shared_ptr<CallSlot> slot);
  // Requires holds(caller).
  void add(const CallerId& caller, std::uint64_t number, std::unique_ptr<QueuedCall> call);
  // Returns the next call that may be sent, or null. If a slot has reached the front, its turn begins.
  std::unique_ptr<QueuedCall> take_next(const CallerId& caller);

 private:
  struct Entry {
    std::uint64_t number = 0;
    std::shared_ptr<CallSlot> slot;
    std::unique_ptr<QueuedCall> call;
  };
  std::map<CallerId, std::deque<Entry>> queues_;
};

}  // namespace troupe
