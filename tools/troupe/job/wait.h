// Waits for batch jobs, and reports on standard error how they ended.
//
// Thread: main. Errors: HeadFailed and Failed.
#pragma once

#include "actors/jobs/records.h"
#include "actors/jobs/session.h"

namespace troupe::tools {

enum class Expected { success, stop };

// `ids` are jobs or arrays, and must not be empty. Returns the exit status of the first listed job that did
// not succeed, or 0. Of many jobs, it reports only a summary and, if success is expected, the first failures.
int wait_for_jobs(jobs::JobSession& session, const jobs::JobIds& ids, Expected expected = Expected::success);

}  // namespace troupe::tools
