// The controller of a workflow is a job without resources, so that it outlives the command that submitted it.
//
// Thread: main. Errors: HeadFailed, Failed and Failure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "actors/workflow/definition.h"
#include "actors/jobs/session.h"

namespace troupe::tools {

inline constexpr std::string_view kControllerArgument = "--control-workflow";

struct Controller {
  std::uint64_t job = 0;
  std::string run;
  std::string definition;     // The digest of the text of the workflow file.
  bool awaits_retry = false;  // It has died, and the head delays its restart.
};

// Returns the controllers of the workflow whose jobs have not finished.
std::vector<Controller> find_controllers(JobSession& session, const workflow::Workflow& workflow);
// The controller uses `text`, whatever happens to the file afterward.
Controller submit_controller(JobSession& session, const workflow::Workflow& workflow,
                             const std::string& text);
// A controller hands over to another job before it reaches its queue's time limit. Returns 0 if it has not.
std::uint64_t find_successor(JobSession& session, const Controller& controller);
// The main function of the job. It throws nothing.
int control_workflow(const std::vector<std::string>& arguments);

}  // namespace troupe::tools
