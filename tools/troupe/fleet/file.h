// Which nodes may come and go by themselves, as people write it in YAML:
//
//   idle: 5m                     # a node that nobody needed for so long goes
//   types:
//     small: {engine: local, cpus: 4, memory: 8GB, most: 10}
//     large:
//       engine: local            # where they come from
//       cpus: 32                 # of each; gpus, memory and resources too
//       gpus: 8
//       labels: {zone: a}
//       cost: 24                 # against that of others; else by what it has
//       least: 0                 # that are there in any case
//       most: 4
//       join: 2m                 # in which one must be there once it has begun
//       options: [--object-memory, 2GiB]  # for the engine's own command
//
// Thread: one at a time. Errors: Failed, with file and line.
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
  std::string head_for_pods;  // empty: where it listens
};

FleetFile read_fleet(const std::string& path);

}  // namespace troupe::tools
