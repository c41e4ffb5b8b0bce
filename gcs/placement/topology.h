// The network topology between nodes, as their labels describe it (docs/concepts/topology.md).
//
// A level is a label key, and a domain is the set of nodes that agree on the labels of that level and of all
// wider levels. All functions are pure, and any thread may call them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"
#include "core/base/resources.h"
#include "core/cluster/topology_request.h"

namespace troupe::gcs {

using TopologyLevels = std::vector<std::string>;  // The widest level is first.

inline TopologyLevels default_topology_levels() { return {"zone", "block", "rack"}; }

// Returns the value of the node's label with this key, or an empty string. It points into `node`.
std::string_view label_value(const Resources& node, std::string_view key);
bool has_location(const Resources& node, const TopologyLevels& levels);

// Returns the position of a level, counted from 1, or nothing for an unknown level.
std::optional<std::size_t> depth_of_level(const TopologyLevels& levels, const std::string& level);
// Returns the node's labels of the first `depth` levels, as in "zone=a, rack=7".
std::string location_of(const Resources& node, const TopologyLevels& levels, std::size_t depth);
// Returns the location down to `level`, or an empty string if the node has no label of that level.
std::string domain_of(const Resources& node, const TopologyLevels& levels, const std::string& level);

// Fails with invalid_argument for unknown levels and for contradictory requests.
Result<void> check_topology_request(const TopologyRequest& request, const TopologyLevels& levels);

}  // namespace troupe::gcs
