// The autoscaler's view of the cluster: the pending work, and the use of the existing nodes.
//
// Thread: the control thread. The snapshot points into the control store, and is valid until its next event.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "gcs/autoscaler/autoscaler.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

// `held` has the number of referenced objects by node name, where that is known. With `wakes`, sleeping
// actors also request a node.
FleetSnapshot take_fleet_snapshot(const ControlStore& core, const std::map<std::string, std::uint64_t>& held,
                                  bool wakes = false, Time now = 0);

}  // namespace troupe::gcs
