// What a task's supervisor knows about the processes that it works with: the node agent, and the supervisors
// of attached commands (runtime/agent/tasks/task_files.h).
//
// Owner: TaskSupervisor. Thread: the supervisor's only thread.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "runtime/agent/tasks/launch.h"

namespace troupe::node_tasks {

class TaskPeers {
 public:
  struct StopRequest {
    bool is_shutdown;
    std::int64_t grace_ms;
  };

  TaskPeers(const Launch& launch, int control)
      : directory_(launch.directory), agent_timeout_(launch.agent_timeout_ms), control_(control) {}

  int descriptor() const { return control_; }  // It is readable when there are requests.
  std::vector<StopRequest> read_requests();
  // These return the other requests that read_requests() has found since their last call.
  std::optional<std::int64_t> take_time_limit() { return std::exchange(time_limit_ms_, std::nullopt); }
  std::vector<int> take_signals() { return std::exchange(signals_, {}); }

  // Returns the reason if the task must stop because it has no agent. It checks at most once a second.
  std::optional<std::string> check_agent();

  bool was_attached() const { return static_cast<bool>(attached_file_); }
  // Returns whether the first attached command, which is that of an interactive job, has exited by itself.
  bool has_session_exited() const { return has_session_exited_; }
  std::int64_t detached_cpu_ms() const { return detached_cpu_ms_; }
  // Returns the supervisors of the commands that are attached now.
  const std::vector<pid_t>& attached();
  // Terminates the attached commands, and waits for them until the deadline, or for a few seconds.
  void end_attached(std::chrono::steady_clock::time_point deadline);

 private:
  using Clock = std::chrono::steady_clock;

  std::string directory_;
  std::chrono::milliseconds agent_timeout_;
  int control_;
  std::optional<std::int64_t> time_limit_ms_;
  std::vector<int> signals_;
  std::string unread_;
  Clock::time_point agent_checked_ = Clock::now();
  Clock::time_point agent_seen_ = Clock::now();
  UniqueFd attached_file_;
  std::vector<pid_t> attached_;
  pid_t session_ = 0;
  bool has_session_exited_ = false;
  std::int64_t detached_cpu_ms_ = 0;
};

}  // namespace troupe::node_tasks
