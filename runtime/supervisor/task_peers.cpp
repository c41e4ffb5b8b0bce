#include "runtime/supervisor/task_peers.h"

#include <fcntl.h>
#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <sstream>
#include <thread>

#include "core/text/units.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

constexpr auto kAgentCheckInterval = std::chrono::seconds(1);
constexpr auto kAttachedExitTimeout = std::chrono::seconds(3);

}  // namespace

std::vector<TaskPeers::StopRequest> TaskPeers::read_requests() {
  char buffer[512];
  for (ssize_t count = 0; (count = ::read(control_, buffer, sizeof buffer)) > 0;)
    unread_.append(buffer, static_cast<std::size_t>(count));
  std::vector<StopRequest> stops;
  for (std::size_t end = 0; (end = unread_.find('\n')) != std::string::npos; unread_.erase(0, end + 1)) {
    std::istringstream line(unread_.substr(0, end));
    std::string verb;
    std::int64_t number = 0;
    if (!(line >> verb >> number)) continue;
    if (verb == kStopRequest || verb == kShutdownRequest) stops.push_back({verb == kShutdownRequest, number});
    if (verb == kLimitRequest) time_limit_ms_ = number;
    if (verb == kSignalRequest) signals_.push_back(static_cast<int>(number));
    if (verb == kDetachRequest) std::erase(attached_, static_cast<pid_t>(number));
    if (verb == kExitedRequest && number == session_) has_session_exited_ = true;
    if (verb == kCpuRequest) detached_cpu_ms_ += number;
    if (verb != kAttachRequest) continue;
    if (session_ == 0) session_ = static_cast<pid_t>(number);
    attached_.push_back(static_cast<pid_t>(number));
    if (!attached_file_)
      attached_file_.reset(::open((directory_ + kAttachedFile).c_str(), O_RDWR | O_CLOEXEC));
  }
  return stops;
}

std::optional<std::string> TaskPeers::check_agent() {
  auto now = Clock::now();
  if (now - agent_checked_ < kAgentCheckInterval) return std::nullopt;
  agent_checked_ = now;
  std::string root = std::filesystem::path(directory_).parent_path();
  std::string path = root + kLockFile;
  UniqueFd lock(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!lock && errno == ENOENT) return fmt::format("the node's task directory {} was deleted", root);
  if (lock && is_locked(lock.get())) agent_seen_ = now;
  auto absence = std::chrono::duration_cast<std::chrono::milliseconds>(now - agent_seen_);
  if (agent_timeout_.count() <= 0 || absence < agent_timeout_) return std::nullopt;
  return fmt::format("the node agent was not running for {}", text::format_limit(agent_timeout_));
}

const std::vector<pid_t>& TaskPeers::attached() {
  // A supervisor that was killed has sent no request, but it has released its lock.
  if (!attached_.empty() && !is_locked(attached_file_.get())) attached_.clear();
  return attached_;
}

void TaskPeers::end_attached(Clock::time_point deadline) {
  read_requests();
  if (!attached_file_) return;
  ::unlink((directory_ + kAttachedFile).c_str());
  deadline = std::max(deadline, Clock::now() + kAttachedExitTimeout);
  while (is_locked(attached_file_.get()) && Clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    for (const StopRequest& request : read_requests()) {
      if (request.grace_ms == 0) return;
    }
  }
}

}  // namespace troupe::node_tasks
