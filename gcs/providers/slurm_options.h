// Reads the sbatch options of a Slurm node type that Troupe itself depends on.
//
// These functions are pure and can be called from any thread.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

// Returns the time limit in seconds, rounded up to minutes as Slurm does, or 0 if the type sets none. As on
// sbatch's command line, the last --time or -t in the options overrides the `time` setting. Fails with
// invalid_argument for a value that sbatch would reject.
Result<std::int64_t> slurm_time_limit(const NodeType& type);

// Returns the clusters to which the Slurm types among `types` submit jobs. `fallback` is the comma-separated
// list for types without --clusters or -M. The empty name stands for the default cluster, which is also the
// result if there are no Slurm types.
std::set<std::string> slurm_clusters(const std::vector<NodeType>& types, const std::string& fallback);

}  // namespace troupe::gcs
