// The session in which `srun` runs tasks on another node. Unlike a person's session, it is part of the job,
// so both ends keep it during a long outage of the head.
#pragma once

#include <chrono>
#include <string_view>

namespace troupe::slurm {

// With this as its only argument, `srun` runs the tasks of a step on its node.
inline constexpr const char* kRunnerArgument = "--troupe-step-runner";
inline constexpr std::string_view kStepSessionPrefix = "step-";  // It begins the session's ID.
inline constexpr std::chrono::minutes kMaxStepOutage = std::chrono::days(30);

}  // namespace troupe::slurm
