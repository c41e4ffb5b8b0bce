// For whom a thread runs: all that the typed layer needs of actor_cell.h. Thread: the actor's lane.
#pragma once

namespace troupe {

class ActorCell;
class CallState;
class Invocation;

// The actor, call and lane on whose behalf this thread runs; saved and restored around user code.
struct Current {
  ActorCell* cell = nullptr;
  Invocation* call = nullptr;
  CallState* result = nullptr;  // of the continuation that runs, if one does
};
Current& current();

// ActorCell::enter and leave; the actor may be gone after the second.
void enter_actor(ActorCell& cell);
void leave_actor(ActorCell& cell);

}  // namespace troupe
