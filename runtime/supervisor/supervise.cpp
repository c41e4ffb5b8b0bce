#include "runtime/supervisor/supervise.h"

#include <fmt/core.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdio>
#include <optional>

#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "core/os/socket_message.h"
#include "runtime/agent/tasks/launch.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/supervisor/attached_supervisor.h"
#include "runtime/supervisor/submitter.h"
#include "runtime/supervisor/task_supervisor.h"

namespace troupe::node_tasks {
namespace {

// Returns nothing when the agent has exited.
std::optional<std::vector<UniqueFd>> receive_request() {
  std::byte byte{};
  std::vector<UniqueFd> descriptors;
  ssize_t count =
      receive_with_descriptors(kRequestSocket, {&byte, 1}, descriptors, kMaxRequestDescriptors, 0);
  if (count == 0 || (count < 0 && errno != EINTR)) return std::nullopt;
  return descriptors;
}

[[noreturn]] void become_supervisor(std::vector<UniqueFd>& descriptors) {
  ::close(kRequestSocket);
  ::signal(SIGCHLD, SIG_DFL);
  become_subreaper();
  auto launch = load_launch(descriptors[0].get());
  descriptors[0].reset();
  if (!launch) ::_exit(1);
  adopt_process_settings(launch->environment, launch->account);
  const std::optional<Account>& account = launch->account;
  if (launch->is_attached) {
    erase_variable(launch->environment, kScriptVariable);
    for (int stream = 0; stream < 3; ++stream) {
      UniqueFd given = std::move(descriptors.at(2 + static_cast<std::size_t>(stream)));
      ::dup2(given.get(), stream);
      if (account) give_stream_to(*account, stream);
    }
    supervise_attached_command(std::move(*launch), descriptors[1].get());
  } else {
    TaskSupervisor(std::move(*launch), descriptors[1].get()).run();
  }
  ::_exit(0);
}

void refuse_request(const std::vector<UniqueFd>& descriptors, int number) {
  auto launch = load_launch(descriptors[0].get());
  if (!launch) return;
  std::string message =
      fork_error(number, fmt::format("cannot start a process on node {}", launch->node_name)).message;
  if (launch->is_attached)
    write_fully(descriptors.back().get(), fmt::format("troupe: {}\n", message));
  else
    (void)write_result(launch->directory, {wire::AttemptCause::EXITED, kCannotRunStatus, message});
}

}  // namespace

int serve_supervisor_requests() {
  int type = 0;
  socklen_t size = sizeof type;
  if (::getsockopt(kRequestSocket, SOL_SOCKET, SO_TYPE, &type, &size) != 0 || type != SOCK_SEQPACKET) {
    std::fputs("troupe supervise: this command is for use by `troupe node` only\n", stderr);
    return 2;
  }
  // Supervisors inherit the mask, so they cannot miss an early signal. Commands inherit only the
  // dispositions.
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  for (int number = 1; number < NSIG; ++number) ::signal(number, SIG_DFL);
  // The kernel then reaps the supervisors, and the processes of any supervisor that is killed.
  ::signal(SIGCHLD, SIG_IGN);
  become_subreaper();
  ::prctl(PR_SET_NAME, kSupervisorProcessName);
  if (::chdir("/") != 0) return 1;
  SpawnOptions options;
  options.new_session = true;
  while (auto descriptors = receive_request()) {
    if (descriptors->size() < 2) continue;
    auto pid = fork_process(options, "cannot start a supervisor");
    if (!pid) refuse_request(*descriptors, pid.error().error_number);
    if (pid && *pid == 0) become_supervisor(*descriptors);
  }
  return 0;
}

}  // namespace troupe::node_tasks
