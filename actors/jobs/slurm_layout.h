// Turns the tasks, CPUs and GPUs that a Slurm script requests into a job's nodes, which all reserve the same
// resources.
//
// Thread: any. Errors: InvalidOption, and those of the lookup.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "actors/jobs/sbatch_directives.h"
#include "core/base/resources.h"

namespace troupe::jobs {

struct ClusterNode {
  std::string name;        // It is empty for nodes that the autoscaler could launch.
  Resources total;         // It includes the labels.
  bool takes_work = true;  // Otherwise, it is down or drained.
  std::uint32_t count = 1;
};
// What the job's queue may use.
struct QueueNodes {
  std::vector<ClusterNode> nodes;
  bool is_bound = false;              // Otherwise, these are all nodes of the cluster.
  double default_memory_per_cpu = 0;  // In bytes.
};
// It is called at most once, and only if the result depends on the cluster's nodes.
using NodeLookup = std::function<QueueNodes()>;

struct Layout {
  std::vector<std::string> variables;  // The SLURM_ variables that describe it.
  std::vector<std::string> notes;
  std::vector<std::string> allowed_nodes;  // These two are for the JobSpec.
  bool takes_whole_nodes = false;
};

// Sets the request's nodes, resources and labels, except for its explicit numbers.
Layout lay_out_tasks(SlurmResources wanted, const NodeLookup& lookup, JobRequest& request);

}  // namespace troupe::jobs
