// Places a gang in as few topology domains as possible (docs/design/placement.md).
//
// It is pure, and any thread may call it. Like plan_gang(), it does not change the nodes.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "gcs/placement/gang_plan.h"
#include "gcs/placement/topology.h"

namespace troupe::gcs {

// Returns a node for each bundle, or nothing if the gang does not fit now. Equal bundles in the same domain
// are adjacent. Without levels and without a required level, this is plan_gang().
std::optional<std::vector<NodeId>> plan_in_topology(const std::vector<Host>& hosts,
                                                    const std::vector<Resources>& bundles, Strategy strategy,
                                                    const TopologyLevels& levels,
                                                    const TopologyRequest& request);

// Counts the domains of `level` that contain these nodes. `hosts` must be sorted by ID and include them. A
// node without that label is a domain of its own.
std::size_t count_domains(const std::vector<Host>& hosts, const std::vector<NodeId>& nodes,
                          const TopologyLevels& levels, const std::string& level);

}  // namespace troupe::gcs
