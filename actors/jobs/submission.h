// Sends a job, and optionally its working directory, to the head.
//
// Thread: the session's. Errors: InvalidOption for an invalid request, and otherwise HeadFailed and Failure.
#pragma once

#include "actors/jobs/request.h"
#include "actors/jobs/script.h"
#include "actors/jobs/session.h"

namespace troupe::jobs {

struct PreparedJob {
  JobSpec spec;
  bool uploads = false;
  bool held = false;
  std::vector<JobName> after = {}, after_any = {}, after_failure = {};
  std::vector<std::uint32_t> array_indexes = {};  // It is empty for a single job.
};

struct Submitted {
  std::uint64_t id = 0;
  std::string reason;  // Why the first job has to wait, if it does.
};

// Checks the request, resolves its script and prints notes. It connects to the head only for #SBATCH
// directives whose meaning depends on the cluster's nodes.
PreparedJob prepare_job(JobRequest request, const std::optional<std::string>& head);
// The same for a command that is resolved already, instead of the request's.
PreparedJob prepare_job(JobRequest request, const ResolvedCommand& command,
                        const std::optional<std::string>& head);

// This is not repeated after an outage, because the head may have accepted the job. If the head refuses the
// job, its upload is removed.
Submitted submit_job(JobSession& session, PreparedJob job);
// Returns the job that has the spec's name, and submits it first if there is none. It outlasts an outage.
std::uint64_t submit_once(JobSession& session, const JobSpec& spec);

}  // namespace troupe::jobs
