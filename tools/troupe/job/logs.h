// Prints the output of a batch job. Notes go to standard error.
//
// Thread: main. Errors: HeadFailed and Failed.
#pragma once

#include "tools/troupe/job/log_reader.h"
#include "tools/troupe/job/session.h"

namespace troupe::tools {

// Returns the job as it was before the last read. Throws Failed if a verbatim stream of a job that has
// succeeded has a gap.
BatchJob stream_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection);
// Also prints why the job is waiting or did not succeed.
void print_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection);

}  // namespace troupe::tools
