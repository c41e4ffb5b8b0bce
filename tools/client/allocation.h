// Runs a command in a job that holds its resources only for as long as that command runs.
//
// Thread: main. Errors: those of `submit` and run_attached().
#pragma once

#include <functional>

#include "tools/client/attach.h"

namespace troupe::tools {

// Calls `submit`, which returns the ID of an interactive job. Then it waits for that job's start, and returns
// the command's exit status.
int run_in_allocation(jobs::JobSession& session, const std::function<std::uint64_t()>& submit,
                      AttachRequest request);

}  // namespace troupe::tools
