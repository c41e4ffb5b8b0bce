// The session in which `srun` runs tasks on another node. Unlike a person's session, it is part of the job,
// so both ends keep it during a long outage of the head.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::slurm {

// With this as its only argument, `srun` runs the tasks of a step on its node.
inline constexpr const char* kRunnerArgument = "--troupe-step-runner";
inline constexpr std::string_view kStepSessionPrefix = "step-";  // It begins the session's ID.
inline constexpr std::chrono::minutes kMaxStepOutage = std::chrono::days(30);

// Returns the ID of a step's session. `attempt` is the job's attempt in which `srun` runs, or is empty.
inline std::string step_session_id(const std::string& unique, const std::string& attempt) {
  return std::string(kStepSessionPrefix) + unique + (attempt.empty() ? "" : "@" + attempt);
}

// A step that states no attempt, as those of release 0.4 do, counts as part of any.
inline bool is_step_of_attempt(std::string_view session, std::uint32_t attempt) {
  return session.starts_with(kStepSessionPrefix) &&
         (session.find('@') == std::string_view::npos || session.ends_with("@" + std::to_string(attempt)));
}

}  // namespace troupe::slurm
