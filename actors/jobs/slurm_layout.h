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
  std::string name;
  Resources total;         // It includes the labels.
  bool takes_work = true;  // Otherwise, it is down or drained.
};
// It is called at most once, and only if the result depends on the cluster's nodes.
using NodeLookup = std::function<std::vector<ClusterNode>()>;

// Sets the request's nodes, resources and labels, except for its explicit numbers. Returns the SLURM_
// variables that describe them.
std::vector<std::string> lay_out_tasks(SlurmResources wanted, const NodeLookup& lookup, JobRequest& request);

}  // namespace troupe::jobs
