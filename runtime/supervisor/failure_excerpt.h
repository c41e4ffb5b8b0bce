// Selects the lines of a failed process's output that explain the failure. Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace troupe::node_tasks {

// Returns at most 10 lines and 1 KiB. They are the last lines, unless the output ends with a report of
// torchrun, which names the worker that failed first but not its error. Then they are the last lines of that
// worker.
std::string failure_excerpt(std::string_view output);

}  // namespace troupe::node_tasks
