// Derives a node's topology labels from the variables that Slurm and Kubernetes set. Any thread.
#pragma once

#include <string>
#include <vector>

namespace troupe::tools {

// Reads SLURM_TOPOLOGY_ADDR, SLURM_TOPOLOGY_ADDR_PATTERN and TROUPE_ZONE. It warns about invalid values.
std::vector<std::string> location_labels_from_environment();

}  // namespace troupe::tools
