// Runs a command in a job that holds its resources only for as long as that command runs.
//
// Thread: main. Errors: those of submit_job() and run_attached().
#pragma once

#include "actors/jobs/submission.h"
#include "tools/troupe/job/attach.h"

namespace troupe::tools {

// Submits the job, waits for its start, and returns the command's exit status.
int run_in_allocation(jobs::JobSession& session, jobs::PreparedJob job, AttachRequest request);

}  // namespace troupe::tools
