// Runs the steps of a workflow as batch jobs, across restarts of the head.
//
// The session and the workflow must outlive this object. Thread: main. Errors: HeadFailed and Failed.
#pragma once

#include <map>

#include "actors/workflow/executor.h"
#include "actors/jobs/session.h"
#include "actors/jobs/submission.h"

namespace troupe::tools {

// Throws InvalidArgument or UsageError for invalid job keys.
JobSpec job_of_step(const workflow::Workflow& workflow, const workflow::Step& step);

// This file exists if the jobs in the journal were submitted to a temporary cluster.
inline std::filesystem::path temporary_mark(const workflow::Workflow& workflow) {
  return workflow.state_directory() / "temporary";
}

// Returns the job that has the spec's name, and submits it first if there is none.
std::uint64_t submit_once(JobSession& session, const JobSpec& spec);

class ClusterJobs : public workflow::Jobs {
 public:
  // Without a session, find() finds nothing.
  ClusterJobs(JobSession* session, const workflow::Workflow& workflow)
      : session_(session), workflow_(workflow) {}

  std::optional<workflow::JobView> find(const std::string& name) override;
  workflow::JobView submit(const workflow::Step& step, const std::string& name) override;

 private:
  JobSession* session_;
  const workflow::Workflow& workflow_;
  std::map<std::string, std::uint64_t> ids_;
};

}  // namespace troupe::tools
