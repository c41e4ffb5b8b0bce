// Reads the autoscaler's YAML file:
//
//   idle_timeout: 5m             # an idle node is removed after this time
//   types:
//     small: {provider: local, cpus: 4, memory: 8GB, max: 10}
//     large:
//       provider: local          # local, slurm or kubernetes
//       cpus: 32                 # per node, as are gpus, memory and resources
//       gpus: 8
//       labels: {zone: a}
//       cost: 24                 # relative to other types; default: derived from the resources
//       min: 0                   # nodes that are kept even when idle
//       max: 4
//       startup_timeout: 2m      # time for a started node to join the cluster
//       options: [--object-memory, 2GiB]  # arguments for the provider's command
//
// Thread: one at a time. Errors: NotFound, and InvalidArgument with file and line.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gcs/autoscaler/autoscaler.h"
#include "gcs/providers/kubernetes/api.h"

namespace troupe::tools {

struct FleetFile {
  std::vector<gcs::NodeType> types;
  gcs::FleetRules rules;
  std::optional<gcs::kubernetes::Access> kubernetes;
  std::string head_for_pods;  // If it is empty, pods use the head's listening address.
};

FleetFile read_fleet(const std::string& path);

}  // namespace troupe::tools
