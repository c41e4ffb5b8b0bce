// Runs a sweep whose directory exists, in the foreground or detached. Only the main thread calls these
// functions. They return the command's exit status, and throw Failed or Failure.
#pragma once

#include <optional>
#include <string>

namespace troupe::tools {

// Shows the sweep until it ends or is interrupted.
int execute_sweep(const std::string& directory, const std::optional<std::string>& head);
// Submits it as a job. Without a running cluster, it starts a background process that has a cluster of its
// own.
int detach(const std::string& directory, const std::optional<std::string>& head);

}  // namespace troupe::tools
