// Runs the `troupe` command for the public functions of <troupe/workflow.h>.
//
// Any thread; it blocks. Errors: NotFound if there is no such command, and Failure.
#pragma once

#include <string>
#include <vector>

namespace troupe::detail {

// It tells the command that its default cluster ends with the process that has started it.
inline constexpr const char* kTemporaryClusterVariable = "TROUPE_WORKFLOW_CLUSTER_IS_TEMPORARY";

struct CommandResult {
  std::string output = {};  // It is empty unless it was captured.
  std::string error = {};   // It is empty if the command has succeeded.
};

// The command's standard error is copied to this process's as it arrives, because it explains every wait.
CommandResult run_troupe_command(const std::vector<std::string>& arguments, bool captures_output);

}  // namespace troupe::detail
