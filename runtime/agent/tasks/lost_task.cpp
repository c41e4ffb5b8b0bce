#include "runtime/agent/tasks/lost_task.h"

#include <fmt/core.h>
#include <signal.h>
#include <sys/stat.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "core/base/log.h"
#include "core/os/account.h"
#include "core/os/job_cgroup.h"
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
    auto environment = read_file(at->path() / "environ");
    if (!environment) continue;
    environment->insert(0, 1, '\0');
    if (environment->find(marker) == std::string::npos || environment->find(role) != std::string::npos)
      continue;
    if (::kill(pid, SIGKILL) == 0) found = true;
  }
  return found;
}

// A user controls what `work` touches, so it runs with the rights of the user who owns `owned`.
void as_owner_of(const std::string& owned, const auto& work) {
  struct stat info{};
  if (::lstat(owned.c_str(), &info) != 0) return;
  std::optional<Account> account;
  if (info.st_uid != ::geteuid()) account = Account{info.st_uid, info.st_gid, {}};
  if (account && ::geteuid() != 0) return;
  FileAccessAs as_owner(account);
  work();
}

void remove_copies(const TaskId& id, const std::string& parent, const std::string& owner_directory) {
  remove_tree(parent + kSlurmDirectory);
  auto kept = retire_work_directory(parent, owner_directory);
  if (kept && kept->empty()) return;
  log(Level::warning,
      fmt::format("task {} was lost, and {}", id.name(), kept ? *kept : kept.error().message));
}

// The task's owner is not recorded, so this looks in the directory of each user.
void remove_copies_of_user(const TaskId& id, const std::string& users_directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(users_directory, error), end; !error && at != end;
       at.increment(error)) {
    as_owner_of(at->path(), [&] {
      std::string parent = fmt::format("{}/{}{}", at->path().native(), kUserTaskPrefix, id.name());
      remove_copies(id, parent, at->path());
      ::rmdir(parent.c_str());
    });
  }
}

}  // namespace

void clean_up_lost_task(const TaskId& id, const std::string& directory, const std::string& users_directory,
                        const TaskResult& result) {
  for (int round = 0; round < kMaxKillRounds && kill_marked_processes(id); ++round)
    std::this_thread::sleep_for(kKillRoundDelay);
  if (::geteuid() == 0) JobCgroup(id.cgroup()).remove();
  remove_copies(id, directory, "");
  remove_copies_of_user(id, users_directory);
  as_owner_of(id.temporary_directory(), [&] { remove_tree(id.temporary_directory()); });
  (void)write_result(directory, result);  // Without it, the next agent comes to the same conclusion.
}

}  // namespace troupe::node_tasks
