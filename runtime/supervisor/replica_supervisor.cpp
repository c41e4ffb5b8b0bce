#include "runtime/supervisor/replica_supervisor.h"

#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include "core/os/process.h"
#include "core/os/process_tree.h"

namespace troupe {
namespace {

constexpr int kPollMs = 500;
constexpr auto kExitGrace = std::chrono::seconds(2);

Result<pid_t> start_replica(std::vector<std::string> command) {
  auto program = find_program(command.front());
  if (!program) return program.error();
  SpawnOptions options;
  options.executable = *program;
  options.arguments = std::move(command);
  options.environment = overlay_environment({}, {});
  options.new_group = false;
  return spawn_process(options);
}

// Returns the replica's wait status, or nothing if it has outlasted SIGTERM or the parent by the grace
// period.
std::optional<int> wait_for_replica(ProcessWatcher& watcher, pid_t replica, pid_t parent) {
  std::optional<std::chrono::steady_clock::time_point> kill_at;
  while (!kill_at || std::chrono::steady_clock::now() < *kill_at) {
    ProcessEvents seen = watcher.take_events();
    for (const ChildExit& exit : seen.exits)
      if (exit.pid == replica) return exit.wait_status;
    // A death signal would come when the parent's starting thread ends, which is too early.
    if (!kill_at && (seen.is_terminated || ::getppid() != parent))
      kill_at = std::chrono::steady_clock::now() + kExitGrace;
    pollfd events{watcher.descriptor(), POLLIN, 0};
    ::poll(&events, 1, kPollMs);
  }
  return std::nullopt;
}

int exit_like(int wait_status) {
  if (!WIFSIGNALED(wait_status)) return WEXITSTATUS(wait_status);
  rlimit no_core{0, 0};
  ::setrlimit(RLIMIT_CORE, &no_core);
  ::signal(WTERMSIG(wait_status), SIG_DFL);
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, WTERMSIG(wait_status));
  ::raise(WTERMSIG(wait_status));
  ::sigprocmask(SIG_UNBLOCK, &set, nullptr);
  return shell_status(wait_status);
}

}  // namespace

int supervise_replica(const std::vector<std::string>& arguments) {
  if (arguments.size() < 2) return 2;
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_BLOCK, &all, nullptr);  // Signals to the process group are meant for the replica.
  ::signal(SIGCHLD, SIG_DFL);
  become_subreaper();
  ProcessWatcher watcher;
  Result<pid_t> replica = start_replica({arguments.begin() + 1, arguments.end()});
  if (!replica) {
    std::fprintf(stderr, "%s\n", replica.error().message.c_str());
    return kCannotRunStatus;
  }
  std::optional<int> status = wait_for_replica(watcher, *replica, std::atoi(arguments.front().c_str()));
  while (watcher.take_events().has_children) {
    signal_descendants({SIGKILL});
    pollfd events{watcher.descriptor(), POLLIN, 0};
    ::poll(&events, 1, kPollMs);
  }
  return status ? exit_like(*status) : 1;
}

}  // namespace troupe
