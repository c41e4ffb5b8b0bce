// Starts, follows, inspects and stops workflows, for <troupe/workflow.h> and the `troupe` command.
//
// Thread: any; the functions block, and print notes to standard error. Errors: HeadFailed and Failure.
#pragma once

#include <optional>

#include "actors/jobs/log_reader.h"
#include "actors/workflow/controller.h"
#include "troupe/workflow.h"

namespace troupe::workflow {

using HeadAddress = std::optional<std::string>;  // As in find_cluster().

inline constexpr const char* kRunsElsewhere =
    "the workflow is running on another cluster, such as the temporary one of another terminal";

struct WorkflowFile {
  std::string path;  // As the user has written it.
  Workflow workflow;
};

// Also checks the job settings of each step.
WorkflowFile read_workflow_file(const std::string& path, const Request& request);
// Returns the parameters and targets of the last run, as far as the file still has them. Those of `given`
// take precedence.
Request with_last_request(const std::string& path, Request given);

// Returns whether the workflow needs a temporary cluster, which the caller then starts. Throws if the
// workflow cannot run at all.
bool needs_temporary_cluster(const WorkflowFile& file, const HeadAddress& head, bool detaches);
// Returns the controller that is already running, or submits a new one. `program` is the `troupe` command.
Controller start_workflow(jobs::JobSession& session, WorkflowFile& file, const std::string& program,
                          bool detaches);
// Starts the workflow, passes on the controller's output until it has finished, and returns the final state
// of each step.
std::vector<StepReport> run_to_end(jobs::JobSession& session, WorkflowFile file, const std::string& program,
                                   const jobs::WriteOutput& write);

struct WorkflowStatus {
  enum class Running : std::uint8_t { no, here, elsewhere };
  Running running = Running::no;
  std::vector<StepReport> steps;
  std::vector<std::string> warnings;
};
WorkflowStatus inspect_workflow(const WorkflowFile& file, const HeadAddress& head);

// Returns the number of steps that it has stopped, or nothing if the workflow was not running. It does not
// parse the file, which may be in the middle of an edit.
std::optional<std::size_t> stop_workflow(const std::string& path, const HeadAddress& head);

}  // namespace troupe::workflow
