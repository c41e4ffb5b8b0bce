// The requests of the dashboard's page for one batch job.
//
// Thread: the client's. Errors: Failure.
#pragma once

#include <optional>
#include <string>

#include "core/config/head_client.h"

namespace troupe::tools {

// Returns the JSON of `troupe job status --json`, with the additional key command_line.
std::string answer_job(HeadClient& client, const std::string& job);

// Returns the end of the job's output, with notes as lines of their own, or nothing if `target` is not
// "job:N" of a batch job. A download has a much higher size limit.
std::optional<std::string> read_batch_log(HeadClient& client, const std::string& target, bool is_download);

// These return a confirmation, and do not wait for the job. Holding fails if nothing has changed.
std::string stop_job(HeadClient& client, const std::string& job);
std::string set_job_held(HeadClient& client, const std::string& job, bool held);

}  // namespace troupe::tools
