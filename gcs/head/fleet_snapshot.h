// What the autoscaler sees of the cluster: who waits for nodes, and who needs those that are there.
//
// Thread: the control thread. The sight points into the control store, and holds until its next event.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "gcs/autoscaler/autoscaler.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

// `held`: by a node's name, how many of its objects somebody holds; of others that is not known.
// `wakes`: who sleeps wants a node too.
FleetSnapshot look_at(const ControlStore& core, const std::map<std::string, std::uint64_t>& held,
                      bool wakes = false, Time now = 0);

}  // namespace troupe::gcs
