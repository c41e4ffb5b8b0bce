// Reads the log of a sweep's trial for the dashboard. Thread: the client's. Errors: HeadFailed.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/error.h"
#include "core/config/head_client.h"

namespace troupe::tools {

// Returns the end of the log. The head reads it with its own file permissions, so a user who is not an
// administrator gets only a file of that user's Unix account. Every failure to read it has the same message,
// which reveals nothing about other people's files.
Result<std::string> read_trial_log(HeadClient& client, const std::string& directory, std::uint32_t trial);

}  // namespace troupe::tools
