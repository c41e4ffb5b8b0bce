// Runs a step of a Slurm script in its job's allocation (docs/reference/slurm-scripts.md).
//
// Thread: the process's only one. Errors: Failure. The tasks end with this process.
#pragma once

#include <string>
#include <vector>

namespace troupe::tools {

// Returns the highest exit status of the tasks.
int run_srun(const std::vector<std::string>& words);

}  // namespace troupe::tools
