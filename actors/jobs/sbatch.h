// Builds the job for a script with #SBATCH directives (docs/guides/slurm-scripts.md).
//
// Thread: any. It reads the script and prints notes. Errors: InvalidArgument, which names the script and the
// directive, and those of make_job_spec() and the lookup.
#pragma once

#include "actors/jobs/script.h"
#include "actors/jobs/slurm_layout.h"

namespace troupe::jobs {

inline constexpr std::uint64_t kMaxSlurmScriptBytes = 1 << 20;

// Fills in the settings of the request that are not set, and returns its spec with the command.
JobSpec make_sbatch_spec(JobRequest& request, const ResolvedCommand& command, const NodeLookup& lookup);

// Prints a warning if the script expects something of Slurm that it will not get.
void warn_about_slurm_use(const ResolvedCommand& command);

}  // namespace troupe::jobs
