// Plans and judges the bandwidth tests of `troupe doctor --network`. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "tools/troupe/doctor/checks.h"

namespace troupe::tools {

using NodePair = std::pair<std::size_t, std::size_t>;

// Returns rounds of pairs in which no node occurs twice. They cover all pairs of up to 16 nodes. With more
// nodes, there are 15 rounds.
std::vector<std::vector<NodePair>> plan_pair_rounds(std::size_t nodes);

struct LinkMeasurement {
  std::size_t from = 0, to = 0;
  double bytes_per_second = 0;
  std::string error = {};  // It is empty if the transfer has succeeded.
};

// Returns the bandwidth below which a link is slow: half of the upper quartile.
double slow_link_threshold(const std::vector<LinkMeasurement>& links);
// Blames a node if all of its links in one direction are slow or broken, and otherwise the links.
std::vector<CheckResult> judge_links(const std::vector<std::string>& nodes,
                                     const std::vector<LinkMeasurement>& links);

}  // namespace troupe::tools
