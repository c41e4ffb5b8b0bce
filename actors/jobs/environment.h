// The environment and the user of a submitted job.
//
// Thread: any, while none changes the process's environment. The functions do not fail.
#pragma once

#include <string>
#include <vector>

#include "actors/jobs/records.h"

namespace troupe::jobs {

// Returns the user of the token. For the cluster token, it returns $TROUPE_USER, or else NAME@HOST.
std::string current_user();

// Sets the spec's environment and user. The environment is this process's, without the variables that
// describe this process or the job that it runs in. The NAME=VALUE entries of `overrides` apply in order.
void inherit_environment(JobSpec& spec, const std::vector<std::string>& overrides);

}  // namespace troupe::jobs
