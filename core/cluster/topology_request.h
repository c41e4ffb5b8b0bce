// Specifies how close the nodes of a gang must be. It is plain data, which any thread may use.
#pragma once

#include <cstdint>
#include <string>

namespace troupe {

// A level is the key of a node label, such as "rack". An empty level is not requested.
struct TopologyRequest {
  std::string required = {};   // All bundles are in one domain of this level.
  std::string preferred = {};  // The bundles are in as few domains of this level as possible.
  // For this time, a gang that is next in line does not accept more domains of the preferred level than it
  // would need on an idle cluster.
  std::int64_t wait_ms = 0;

  bool empty() const { return required.empty() && preferred.empty() && wait_ms == 0; }
  bool operator==(const TopologyRequest&) const = default;
};

}  // namespace troupe
