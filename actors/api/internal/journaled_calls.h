// Leads the calls that a durable actor's method makes to durable actors into its outbox
// (runtime/durable/outbox.h), and journals its spawns of such actors. Thread: the one that runs the method.
#pragma once

#include <functional>
#include <memory>

#include "runtime/call/actor_cell.h"
#include "runtime/call/route.h"
#include "runtime/process/process.h"

namespace troupe::detail {

// Returns whether this thread runs code of a durable actor.
inline bool is_journaling() {
  const ActorCell* cell = current().cell;
  return cell != nullptr && cell->durable() != nullptr;
}

// Returns false if the call is to be sent in the ordinary way. Before the first call to an actor, it blocks
// until the head has said whether that is durable. `state` is null for a one-way message.
bool submit_journaled(ActorId target, const CallRequest& request, const CallState* state,
                      const std::function<std::unique_ptr<QueuedCall>()>& encode);

// Spawns a durable child, which outlives this incarnation. A replay gets the same child. `spawn` must wait
// for the head.
ActorId spawn_journaled(SpawnRequest request, const std::function<ActorId(SpawnRequest)>& spawn);

}  // namespace troupe::detail
