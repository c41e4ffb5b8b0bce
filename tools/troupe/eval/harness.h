// Runs lm-evaluation-harness, as a job or as a child process. SIGINT, SIGTERM and SIGHUP stop either one.
//
// Thread: main. Errors: Failed, HeadFailed and Failure.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/jobs/request.h"

namespace troupe::tools {

// Returns the wait status of a program, whose output goes to standard error.
int run_to_end(const std::vector<std::string>& command);

// Runs python/harness.py on `directory`, which has its request.json. The job's node must see that directory.
void run_harness(const std::filesystem::path& directory, std::optional<jobs::JobRequest> job,
                 const std::optional<std::string>& head);

// Returns the source of python/harness.py.
std::string_view harness_script();

}  // namespace troupe::tools
