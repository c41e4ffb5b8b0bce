// Stages the program of a user's job in a child process that has only the user's account and the job's token.
// Staging reads the files that the job names and runs its loader, which the agent must not do as root.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "runtime/agent/job_owner.h"
#include "runtime/agent/stage_program.h"

namespace troupe {

inline constexpr const char* kStageArgument = "stage-program";

// Blocks, so the control thread must not call it. This executable must implement kStageArgument.
Result<StagedProgram> stage_as_owner(const JobOwner& owner, std::uint64_t job, const StageRequest& request,
                                     const std::string& head, const std::function<bool()>& is_canceled);

// The child's main function.
int serve_stage_request();

}  // namespace troupe
