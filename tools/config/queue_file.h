// Reads the YAML file with the queues of a cluster, and the nodes of a simulated one:
//
//   half_life: 1d                            # decay time of past usage; 0 ignores past usage
//   queues:
//     vision: {weight: 2, quota: {gpus: 8}, limit: {gpus: 16}}
//     teaching: {limit: {gpus: 0}, default_time_limit: 1h, max_time_limit: 8h}
//     speech:
//       borrows: false                       # never has more than its quota
//       quota: {gpus: 4, cpus: 64}
//       queues: {training: {weight: 3}, tests: {}}
//   nodes:                                   # for `troupe simulate` only
//   - {count: 4, gpus: 8, cpus: 96, memory: 1TB, resources: {tpu: 2}}
//
// Thread: one at a time. Errors: NotFound, and InvalidArgument with file and line.
#pragma once

#include <string>
#include <vector>

#include "actors/support/settings/section.h"
#include "gcs/queue/demand.h"

namespace troupe::tools {

struct ClusterPlan {
  std::vector<Resources> nodes;
  gcs::QueueTree queues;
};

gcs::QueueTree read_queues(const std::string& path);
ClusterPlan read_cluster(const std::string& path);

Resources read_amounts(const settings::Section& section);  // Reads cpus, gpus, memory and resources.

}  // namespace troupe::tools
