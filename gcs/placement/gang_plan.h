// Chooses nodes for all bundles of a gang, or for none. Pure.
//
// A bundle is an amount of resources on one node, and several may share a node. Planning does not change the
// nodes: the caller reserves the resources.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.h"
#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

enum class Strategy : std::uint8_t {
  pack,          // Uses as few nodes as possible.
  spread,        // Uses as many nodes as possible.
  strict_pack,   // Requires a single node.
  strict_spread  // Requires a separate node for each bundle.
};

struct Host {
  NodeId id;
  const NodeSlots* slots = nullptr;
  std::uint32_t live = 0;  // Its actors. Among equal nodes, the one with fewer is chosen.
};

inline const std::string kGpuName = "gpu";

// A faster Resources::units() for loops over thousands of nodes. Few names start alike.
inline std::int64_t units_of(const Resources& all, const std::string& name) {
  for (const auto& [other, units] : all.all()) {
    if (other[0] == name[0] && other == name) return units;
  }
  return 0;
}

// Returns how many such bundles fit at once, up to `max`.
std::int64_t count_fitting(const NodeSlots& slots, const Resources& bundle, std::int64_t max);

// Returns a node for each bundle, or nothing if they do not fit now. The search is exact for equal bundles
// and for strict strategies. It may miss a tight fit of mixed bundles.
std::optional<std::vector<NodeId>> plan_gang(const std::vector<Host>& hosts,
                                             const std::vector<Resources>& bundles, Strategy strategy);

}  // namespace troupe::gcs
