// Runs the steps of a workflow as batch jobs, across restarts of the head.
//
// The session and the workflow must outlive this object. Thread: the session's. Errors: HeadFailed and
// Failure.
#pragma once

#include <map>

#include "actors/jobs/submission.h"
#include "actors/workflow/executor.h"
#include "core/os/process.h"

namespace troupe::workflow {

// Throws InvalidArgument for invalid job keys.
jobs::JobRequest job_of_step(const Workflow& workflow, const Step& step);

class ClusterJobs : public Jobs {
 public:
  // Without a session, find() finds nothing.
  ClusterJobs(jobs::JobSession* session, const Workflow& workflow) : session_(session), workflow_(workflow) {}

  std::optional<JobView> find(const std::string& name) override;
  std::uint64_t find_id(const std::string& name) override;
  std::map<std::string, JobView> list_active() override;
  // The calling program must be the `troupe` command.
  JobView submit(const Step& step, const Values& variables, const std::string& name) override;

  std::vector<std::string>& excluded_nodes() { return excluded_nodes_; }  // They apply to later submissions.

 private:
  jobs::JobSession* session_;
  const Workflow& workflow_;
  std::map<std::string, std::uint64_t> ids_;
  std::size_t lookups_ = 0;
  std::optional<bool> knows_all_ids_;  // It is set once find_id() has listed the jobs.
  std::vector<std::string> excluded_nodes_;
  std::string program_ = own_executable();
};

}  // namespace troupe::workflow
