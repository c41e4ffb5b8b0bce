// Exports the timeline that the head has recorded. Thread: the client's. Errors: HeadFailed and Failure.
#pragma once

#include <chrono>

#include "core/config/head_client.h"

namespace troupe::tools {

// Within this time, every process has reported its slices and has learned whether it should record.
inline constexpr std::chrono::milliseconds kNextReport{1200};

// Returns the position after the last slice that the head has now.
std::uint64_t end_of_timeline(HeadClient& client);
// Waits for the next reports, and writes the slices after the position `from`. Job 0 selects all jobs.
void write_timeline(HeadClient& client, const std::string& file, std::uint64_t job, std::uint64_t from);

}  // namespace troupe::tools
