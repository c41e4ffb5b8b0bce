// Runs the steps of a workflow as batch jobs, across restarts of the head.
//
// The session and the workflow must outlive this object. Thread: the session's. Errors: HeadFailed and
// Failure.
#pragma once

#include <map>

#include "actors/jobs/submission.h"
#include "actors/workflow/executor.h"

namespace troupe::workflow {

// Throws InvalidArgument for invalid job keys.
JobSpec job_of_step(const Workflow& workflow, const Step& step);

class ClusterJobs : public Jobs {
 public:
  // Without a session, find() finds nothing.
  ClusterJobs(jobs::JobSession* session, const Workflow& workflow) : session_(session), workflow_(workflow) {}

  std::optional<JobView> find(const std::string& name) override;
  JobView submit(const Step& step, const std::string& name) override;

 private:
  jobs::JobSession* session_;
  const Workflow& workflow_;
  std::map<std::string, std::uint64_t> ids_;
};

}  // namespace troupe::workflow
