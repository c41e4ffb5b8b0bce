#include "runtime/agent/tasks/lost_task.h"

#include <fmt/core.h>
#include <signal.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "runtime/agent/tasks/task_environment.h"
#include "runtime/worker/worker_start.h"

namespace troupe::node_tasks {
namespace {

constexpr int kMaxKillRounds = 100;
constexpr auto kKillRoundDelay = std::chrono::milliseconds(10);

// Workers inherit the marker from a driver that runs in the task, but they belong to their node agent.
bool kill_marked_processes(const TaskId& id) {
  std::string marker = fmt::format("{0}{1}={2}{0}", '\0', kTaskVariable, id.name());
  std::string role = fmt::format("{}{}=", '\0', kRoleVariable);
  bool found = false;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc", error), end; !error && at != end;
       at.increment(error)) {
    pid_t pid = std::atoi(at->path().filename().c_str());
    if (pid <= 0 || pid == ::getpid()) continue;
    auto environment = read_fully(at->path() / "environ");
    if (!environment) continue;
    environment->insert(0, 1, '\0');
    if (environment->find(marker) == std::string::npos || environment->find(role) != std::string::npos)
      continue;
    if (::kill(pid, SIGKILL) == 0) found = true;
  }
  return found;
}

}  // namespace

void clean_up_lost_task(const TaskId& id, const std::string& directory, const TaskResult& result) {
  for (int round = 0; round < kMaxKillRounds && kill_marked_processes(id); ++round)
    std::this_thread::sleep_for(kKillRoundDelay);
  remove_tree(directory + kWorkDirectory);
  remove_tree(directory + kPartialWorkDirectory);
  (void)write_result(directory, result);  // Without it, the next agent comes to the same conclusion.
}

}  // namespace troupe::node_tasks
