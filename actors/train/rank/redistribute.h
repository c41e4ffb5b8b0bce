// Moves slices of the state between ranks, through host memory.
//
// Thread: the rank's. Errors: CollectiveError, after which the slices that the rank lacked are undefined.
#pragma once

#include <vector>

#include "actors/train/policy/shards.h"

namespace troupe::train {

// Collective. Allocates the engine's state for the topology, and fills it from the slices that the ranks
// hold. `changes_shard` is true if allocating discards this rank's slices.
void redistribute(detail::Engine& engine, const detail::Topology& topology, const std::vector<Slice>& held,
                  bool changes_shard);

}  // namespace troupe::train
