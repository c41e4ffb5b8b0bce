#include "core/os/process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>

#include <atomic>
#include <cstddef>
#include <thread>

#include "core/os/fd.h"

namespace troupe {
namespace {

SpawnOptions shell_command(const std::string& script) {
  SpawnOptions options;
  options.executable = "/bin/sh";
  options.arguments = {"sh", "-c", script};
  return options;
}

std::string outcome_of(const SpawnOptions& options) {
  Result<pid_t> pid = spawn_process(options);
  if (!pid) return pid.error().message;
  int status = 0;
  while (::waitpid(*pid, &status, 0) < 0 && errno == EINTR) {
  }
  return describe_exit(status);
}

TEST(SpawnProcess, ReportsTheExitStatus) {
  EXPECT_EQ(outcome_of(shell_command("exit 3")), "exited with status 3");
}

TEST(SpawnProcess, ReportsAFailureWhateverDescriptorsTheChildGets) {
  UniqueFd nothing(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  SpawnOptions options = shell_command("");
  options.executable = "/nowhere/sh";
  for (int target = 3; target < 40; ++target) options.fds.emplace_back(nothing.get(), target);
  EXPECT_NE(outcome_of(options).find("cannot execute /nowhere/sh"), std::string::npos);
}

TEST(SpawnProcess, KeepsIgnoredSignalsExceptSigpipe) {
  auto* hangup = ::signal(SIGHUP, SIG_IGN);
  auto* pipe = ::signal(SIGPIPE, SIG_IGN);
  EXPECT_EQ(outcome_of(shell_command("kill -HUP $$")), "exited with status 0");
  EXPECT_EQ(outcome_of(shell_command("kill -PIPE $$")), "was killed by signal 13 (SIGPIPE)");
  ::signal(SIGHUP, hangup);
  ::signal(SIGPIPE, pipe);
}

std::atomic<pid_t> spawning_process;
std::atomic<int> calls_in_children;

// SIGWINCH is ignored by default, so it harms no other process in the group.
TEST(SpawnProcess, ChildDoesNotRunTheSignalHandlersOfItsParent) {
  const pid_t group = ::getpgrp();
  if (group != ::getpid()) {
    ASSERT_EQ(::setpgid(0, 0), 0);
  }
  spawning_process = ::getpid();
  auto* previous = ::signal(SIGWINCH, [](int) { calls_in_children += ::getpid() != spawning_process; });
  std::jthread sender([](const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::microseconds(20)))
      ::kill(0, SIGWINCH);
  });
  SpawnOptions options = shell_command("");
  options.new_group = false;
  for (int i = 0; i < 200; ++i) ASSERT_EQ(outcome_of(options), "exited with status 0");
  sender = {};
  ::signal(SIGWINCH, previous);
  ::setpgid(0, group);
  EXPECT_EQ(calls_in_children, 0);
}

}  // namespace
}  // namespace troupe
