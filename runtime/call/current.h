// A thread's execution context, which the typed layer needs from actor_cell.h. Thread: the actor's lane.
#pragma once

namespace troupe {

class ActorCell;
class CallState;
class Invocation;

// The actor, call and lane on whose behalf this thread runs; saved and restored around user code.
struct Current {
  ActorCell* cell = nullptr;
  Invocation* call = nullptr;
  CallState* result = nullptr;  // The result of the running continuation, if any.
};
Current& current();

// These call ActorCell::enter and leave. The latter may destroy the actor.
void enter_actor(ActorCell& cell);
void leave_actor(ActorCell& cell);

}  // namespace troupe
