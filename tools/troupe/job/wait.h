// Waits for batch jobs, and reports on standard error how they ended.
//
// Thread: main. Errors: HeadFailed and Failed.
#pragma once

#include <algorithm>
#include "actors/jobs/records.h"
#include "actors/jobs/session.h"

namespace troupe::tools {

enum class Expected { success, stop };

// `ids` are jobs or arrays, and must not be empty. Returns the exit status of the first listed job that did
// not succeed, or 0. Of many jobs, it reports only a summary and, if success is expected, the first failures.
int wait_for_jobs(jobs::JobSession& session, const jobs::JobIds& ids, Expected expected = Expected::success);

inline int exit_status_of(const jobs::BatchJob& job) {
  return job.state == JobState::succeeded ? 0 : std::max(job.status, 1);
}

// Prints the final line of a finished job, and returns its exit status.
int report_job_end(const jobs::BatchJob& job);

// Returns the node and the last lines of the process that failed the latest attempt of a job with --launch,
// or an empty string.
std::string describe_first_failure(const jobs::BatchJob& job);

}  // namespace troupe::tools
