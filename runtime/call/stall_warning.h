// Warns when all slots of a concurrent actor have been waiting for 10 s while calls are queued. The waiting
// calls may need one of the queued calls, and the deadlock detector cannot know that.
//
// It requires the lock of the cell's lane.
#pragma once

namespace troupe {

class ActorCell;

// Does nothing unless calls are waiting for a slot. An incarnation warns at most once.
void watch_for_stall(ActorCell& cell);

}  // namespace troupe
