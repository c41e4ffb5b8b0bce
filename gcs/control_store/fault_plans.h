// Decides which work leaves a faulty GPU or node, and which nodes the retry of a job avoids. All functions
// are pure.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

struct EvictionPlan {
  std::vector<GangId> gangs;
  std::set<ActorId> actors;
  std::vector<ProcessId> emptied_workers;  // All of their actors leave.
};

EvictionPlan plan_gpu_eviction(const ControlStore& core, NodeId node, std::int32_t gpu);
// Returns nothing if so many nodes have this fault that the work is no safer elsewhere.
std::optional<EvictionPlan> plan_node_eviction(const ControlStore& core, NodeId node, const NodeFault& fault);

// Returns whether the open nodes that the filter admits could hold the demand, if nothing else ran on them.
bool fits_when_idle(const ControlStore& core, const Demand& demand, const NodeFilter& filter);

}  // namespace troupe::gcs
