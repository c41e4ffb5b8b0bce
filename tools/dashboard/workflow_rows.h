// The rows of the dashboard's list of workflows. Thread: the client's. Throws Failure.
#pragma once

#include <nlohmann/json.hpp>

#include "core/config/head_client.h"

namespace troupe::tools {

// Returns the latest job of each step and of each controller, among the 1,000 newest jobs. It reads no files,
// because the head may not see the workflow's directory.
nlohmann::json workflow_rows(HeadClient& client);

}  // namespace troupe::tools
