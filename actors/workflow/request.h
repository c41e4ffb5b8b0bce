// Stores a Request, for the controller and for later commands. Any thread. Errors: Failure.
#pragma once

#include <filesystem>

#include "troupe/workflow.h"

namespace troupe::workflow {

std::string format_request(const Request& request);       // It is empty for the default request.
Request read_request(const std::filesystem::path& file);  // A missing file has the default request.

}  // namespace troupe::workflow
