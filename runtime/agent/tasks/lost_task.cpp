#include "runtime/agent/tasks/lost_task.h"

#include <fmt/core.h>
#include <signal.h>
#include <sys/stat.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <thread>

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

// The task's owner is not recorded, so this looks in the directory of each user.
// A user controls the contents of `path`, so they are removed with the rights of the user who owns `owned`.
void remove_as_owner_of(const std::string& owned, const std::string& path) {
  struct stat info{};
  if (::lstat(owned.c_str(), &info) != 0) return;
  std::optional<Account> account;
  if (info.st_uid != ::geteuid()) account = Account{info.st_uid, info.st_gid, {}};
  if (account && ::geteuid() != 0) return;
  FileAccessAs as_owner(account);
  remove_tree(path);
}

void remove_upload_of_user(const TaskId& id, const std::string& users_directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(users_directory, error), end; !error && at != end;
       at.increment(error))
    remove_as_owner_of(at->path(), at->path() / ("task-" + id.name()));
}

}  // namespace

void clean_up_lost_task(const TaskId& id, const std::string& directory, const std::string& users_directory,
                        const TaskResult& result) {
  for (int round = 0; round < kMaxKillRounds && kill_marked_processes(id); ++round)
    std::this_thread::sleep_for(kKillRoundDelay);
  if (::geteuid() == 0) JobCgroup(id.cgroup()).remove();
  remove_tree(directory + kWorkDirectory);
  remove_tree(directory + kPartialWorkDirectory);
  remove_tree(directory + kSlurmDirectory);
  remove_upload_of_user(id, users_directory);
  remove_as_owner_of(id.temporary_directory(), id.temporary_directory());
  (void)write_result(directory, result);  // Without it, the next agent comes to the same conclusion.
}

}  // namespace troupe::node_tasks
