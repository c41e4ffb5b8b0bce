// Where the bundles of a gang go: all of them, or none. Pure.
//
// A bundle is an amount of resources on one node; several may share a node. The plan leaves the nodes as they
// are: whoever carries it out takes the resources.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.h"
#include "gcs/placement/node_slots.h"

namespace troupe::gcs {

enum class Strategy : std::uint8_t {
  pack,          // on as few nodes as it goes
  spread,        // on as many
  strict_pack,   // on one node, or not at all
  strict_spread  // each on a node of its own, or not at all
};

struct Host {
  NodeId id;
  const NodeSlots* slots = nullptr;
  std::uint32_t live = 0;  // actors: of equal nodes the one with fewer is taken
};

inline const std::string kGpuName = "gpu";

// Resources::units() for loops over thousands of nodes: few names begin alike.
inline std::int64_t units_of(const Resources& all, const std::string& name) {
  for (const auto& [other, units] : all.all()) {
    if (other[0] == name[0] && other == name) return units;
  }
  return 0;
}

// How many such bundles fit there at once, up to `most`.
std::int64_t count_fitting(const NodeSlots& slots, const Resources& bundle, std::int64_t max);

// A node for each bundle; none: they do not fit together now. What fits is found where all bundles are alike
// or the strategy is strict; bundles of several kinds that only just fit may be missed.
std::optional<std::vector<NodeId>> plan_gang(const std::vector<Host>& hosts,
                                             const std::vector<Resources>& bundles, Strategy strategy);

}  // namespace troupe::gcs
