// Recomputes the lost objects among a call's arguments before the call is sent. Thread-safe.
#pragma once

#include <functional>
#include <memory>

#include "runtime/call/route.h"
#include "troupe/detail/object_origin.h"

namespace troupe::detail {

class ActorRef;

// Returns the origins of all recomputable references in the arguments. Throws what encoding them throws.
ObjectOrigin::Sources origins_in(CallSource& arguments);
bool any_is_lost(const ObjectOrigin::Sources& origins);

// Sends the call in its caller's order, once its lost arguments are recomputed. If that fails, the call is
// sent with the lost references, and reading them throws ObjectLost. `encode` is called before this returns.
void send_after_recomputing(Lane& lane, const std::shared_ptr<ActorRef>& actor,
                            const ObjectOrigin::Sources& origins,
                            const std::function<std::unique_ptr<QueuedCall>()>& encode);

}  // namespace troupe::detail
