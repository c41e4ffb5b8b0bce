// Translates the placement settings of a training. Pure.
#pragma once

#include "troupe/gang.h"
#include "troupe/train.h"

namespace troupe::train {

inline PlacementGroupOptions gang_options_of(const Settings& settings) {
  PlacementGroupOptions options;
  if (settings.spreads) options.spread();
  const TopologyRequest& topology = settings.topology;
  return options.require_topology(topology.required)
      .prefer_topology(topology.preferred, std::chrono::milliseconds(topology.wait_ms));
}

// Any other work may preempt an elastic rank.
inline constexpr int kElasticPriority = -1000;

inline PlacementGroupOptions elastic_gang_options() {
  return PlacementGroupOptions().priority(kElasticPriority).preemptible(std::chrono::seconds(10));
}

}  // namespace troupe::train
