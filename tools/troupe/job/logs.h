// Prints the output of a batch job. Notes go to standard error.
//
// Thread: main. Errors: HeadFailed and Failed.
#pragma once

#include "actors/jobs/log_reader.h"
#include "actors/jobs/session.h"

namespace troupe::tools {

struct StreamedLog {
  BatchJob job;  // As it was before the last read.
  std::uint64_t missing_bytes = 0;
};

StreamedLog stream_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection);
// Also prints why the job is waiting or did not succeed.
void print_job_log(JobSession& session, std::uint64_t id, const LogSelection& selection);

}  // namespace troupe::tools
