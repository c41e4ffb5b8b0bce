// The actor of a worker process that hosts only one, for code that runs on the actor's other threads.
// Thread-safe.
#pragma once

#include <memory>

namespace troupe {

struct ActorIdentity;

void set_own_actor(std::shared_ptr<const ActorIdentity> actor);
std::shared_ptr<const ActorIdentity> own_actor();  // It is null in any other process.

}  // namespace troupe
