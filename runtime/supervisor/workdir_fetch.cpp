#include "runtime/supervisor/workdir_fetch.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "core/auth/tls_settings.h"
#include "core/os/child_process.h"
#include "core/os/job_cgroup.h"
#include "core/os/signals.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/environment/spare_copies.h"
#include "runtime/environment/upload.h"

namespace troupe::node_tasks {
namespace {

constexpr std::size_t kMaxFetchMessage = 2048;

Result<void> fetch_and_unpack(const Launch& launch) {
  if (!launch.head.empty()) ::setenv("TROUPE_HEAD", launch.head.c_str(), 1);
  ::setenv("TROUPE_TOKEN", launch.token.c_str(), 1);
  if (!launch.owner_directory.empty()) {
    ::setenv("TROUPE_HOME", launch.owner_directory.c_str(), 1);
    ::unsetenv("TROUPE_BLOBS");
    ::unsetenv(kTlsAuthorityVariable);
  }
  // The copy is recorded before it appears, because an attached command starts as soon as it does.
  const std::string staging = launch.tree_parent + kPartialWorkDirectory;
  auto copied = copy_upload({launch.tree, staging + kPartialWorkDirectory, staging + kScratchCopy});
  if (!copied) return copied;
  record_copy(staging, launch.tree);
  for (const char* name : {kCopyState, kScratchCopy}) {
    if (std::rename((staging + name).c_str(), (launch.tree_parent + name).c_str()) != 0)
      return system_error(errno, "cannot move " + staging + name);
  }
  return {};
}

[[noreturn]] void run_fetch_process(const Launch& launch, int messages) {
  take_signals();
  auto fetched = fetch_and_unpack(launch);
  if (!fetched) write_fully(messages, fetched.error().message.substr(0, kMaxFetchMessage));
  ::_exit(fetched ? 0 : 1);
}

}  // namespace

Result<void> WorkdirFetch::start(const Launch& launch) {
  auto pipe = open_pipe(O_NONBLOCK);
  if (!pipe) return pipe.error();
  messages_ = std::move(pipe->reader);
  SpawnOptions options;
  if (!launch.cgroup.empty()) options.cgroups = JobCgroup(launch.cgroup).process_files();
  options.account = launch.account;
  options.new_group = false;
  options.death_signal = SIGKILL;
  auto pid = fork_process(options, "cannot start a process to copy the uploaded working directory");
  if (!pid) return pid.error();
  if (*pid == 0) run_fetch_process(launch, pipe->writer.get());
  pid_ = *pid;
  return {};
}

Result<void> WorkdirFetch::finish(int wait_status) {
  pid_ = 0;
  UniqueFd messages = std::move(messages_);
  if (wait_status == 0) return {};
  char bytes[kMaxFetchMessage];
  ssize_t count = ::read(messages.get(), bytes, sizeof bytes);
  std::string reason = count > 0 ? std::string(bytes, static_cast<std::size_t>(count))
                                 : "the process " + describe_exit(wait_status);
  return Error(ErrorKind::unavailable, fmt::format("cannot copy the uploaded working directory: {}", reason));
}

}  // namespace troupe::node_tasks
