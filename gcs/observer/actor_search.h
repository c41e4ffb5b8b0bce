// Returns a page of actors directly from the head's table, without building a list of all actors. Pure.
#pragma once

#include "gcs/observer/observer.h"

namespace troupe::gcs {

struct FoundActors {
  std::vector<const ActorRecord*> page;
  std::size_t total = 0;
};

// The sort keys are name, class, phase, job, node, pid, restarts, cpu, memory and actor. The default order is
// pending, then live, then dead actors.
FoundActors find_actors(const ControlStore& core, const Observer& observer, const Query& wanted,
                        const Visibility& visibility = {});

}  // namespace troupe::gcs
