// Sends a job, and optionally its working directory, to the head.
//
// Thread: main. Errors: Failed, and Failure if the directory cannot be packed or uploaded.
#pragma once

#include "actors/jobs/queries.h"

namespace troupe::tools {

struct SubmitMode {
  std::vector<std::uint32_t> array_indexes;  // It is empty for a single job.
  bool held = false;
};

struct Submitted {
  std::uint64_t id = 0;
  std::string reason;  // Why the first job has to wait, if it does.
};

// Stores the working directory on the head, and makes the spec refer to it. With `head`, this sets
// TROUPE_HEAD.
void upload_workdir(JobSpec& spec, const std::optional<std::string>& head);

// Removes the spec's upload if the head refuses the job.
Submitted submit_job(HeadClient& client, const JobSpec& spec, const SubmitMode& mode = {});

}  // namespace troupe::tools
