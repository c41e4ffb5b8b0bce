// The squeue command that lists this cluster's Slurm jobs, and the parser of its output.
//
// The plain output is the same from Slurm 22.05 to 25.11. The output of `squeue --json` is not, and older
// releases ignore filters and report success without a controller when they print it.
//
// These functions are pure and can be called from any thread.
#pragma once

#include <string>
#include <vector>

#include "core/base/error.h"
#include "gcs/autoscaler/instance.h"

namespace troupe::gcs {

struct SlurmJob {
  std::string id;
  std::string cluster;  // It is empty for the default cluster.
  Machine machine;      // Its name is the job's name without the prefix.
};

// Lists the current user's jobs in all partitions and states. An empty `cluster` selects the default one.
std::vector<std::string> squeue_command(const std::string& cluster);

// Returns the jobs whose names start with `prefix`. Fails if `text` is not the output of squeue_command(),
// because a job that is missing from the list counts as ended.
Result<std::vector<SlurmJob>> read_jobs(const std::string& text, const std::string& prefix);

}  // namespace troupe::gcs
