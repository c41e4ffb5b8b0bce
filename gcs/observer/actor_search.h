// A page of actors, found in the head's own table: a list of all is never made. Pure.
#pragma once

#include "gcs/observer/observer.h"

namespace troupe::gcs {

struct FoundActors {
  std::vector<const ActorRecord*> page;
  std::size_t total = 0;
};

// Keys: name, class, phase, job, node, pid, restarts, cpu, memory, actor. Without one: those that wait, those
// that live, the dead.
FoundActors find_actors(const ControlStore& core, const Observer& observer, const Query& wanted,
                        const Visibility& visibility = {});

}  // namespace troupe::gcs
