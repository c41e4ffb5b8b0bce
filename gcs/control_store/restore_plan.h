// Decides what becomes of the actors of a service when an export of it is restored. The root and its
// partitions keep their IDs. The children get the IDs that they had in the export, because the restored
// states hold handles of them. Pure.
#pragma once

#include <vector>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

// Returns the actor and all of its followers, each after its owner.
std::vector<ActorId> list_service(const ControlStore& core, ActorId root);

struct RestorePlan {
  std::vector<SpecPtr> specs;    // For each exported actor. Those that do not exist any more are created.
  std::vector<ActorId> surplus;  // The children that the export does not have, which are deleted.
};

// `exported` is in the order of list_service(). Without specs, it has only the root or its partitions, and
// the children stay as they are. The error of a conflict continues the root's name.
Result<RestorePlan> plan_restore(const ControlStore& core, const ActorRecord& root,
                                 const std::vector<SpecPtr>& exported);

}  // namespace troupe::gcs
