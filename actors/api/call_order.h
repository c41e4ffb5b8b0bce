// Connects the typed API to the held calls of a route (runtime/call/held_calls.h).
#pragma once

#include <memory>

#include "runtime/call/held_calls.h"
#include "runtime/call/route.h"

namespace troupe::detail {

// Returns the caller whose code runs on this thread, or an empty id for the runtime's own calls, such as
// retries. `was_on_lane` is true if the thread held a lane's lock when it entered the library.
CallerId current_caller(bool was_on_lane);

inline bool is_held(const Route& route, const CallerId& caller) {
  return route.held && route.held->holds(caller);
}

// Sends the call, or holds it behind an earlier call of this caller. Requires the lane's lock.
void send_in_order(Lane& lane, Route& route, const CallerId& caller, std::unique_ptr<QueuedCall> call);

}  // namespace troupe::detail
