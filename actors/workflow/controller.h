// The controller of a workflow is a job without resources, so that it outlives the command that submitted it.
//
// Thread: the session's. Errors: HeadFailed and Failure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "actors/jobs/session.h"
#include "actors/workflow/definition.h"

namespace troupe::workflow {

inline constexpr std::string_view kControllerArgument = "--control-workflow";

struct Controller {
  std::uint64_t job = 0;
  std::string run;
  std::string definition;     // The definition_digest() of its workflow.
  bool awaits_retry = false;  // It has died, and the head delays its restart.
  bool is_new = false;        // This process has submitted it.
};

// Identifies the text of the workflow file and the request.
std::string definition_digest(const Workflow& workflow);
Request request_of(const Workflow& workflow, const Controller& controller);
// Returns whether the cluster ends with the program that has started it.
bool is_temporary_cluster(jobs::JobSession& session);
// Returns the controllers of the workflow whose jobs have not finished.
std::vector<Controller> find_controllers(jobs::JobSession& session, const Workflow& workflow);
// The controller uses the workflow's text, whatever happens to the file afterward. `program` is the `troupe`
// command.
Controller submit_controller(jobs::JobSession& session, const Workflow& workflow, const std::string& program);
// A controller hands over to another job if its node lacks the workflow's directory, and before it reaches
// its queue's time limit. Returns 0 if it has not.
std::uint64_t find_successor(jobs::JobSession& session, const Controller& controller);
// The main function of the job. It throws nothing.
int control_workflow(const std::vector<std::string>& arguments);

}  // namespace troupe::workflow
