#include "troupe/program.h"

#include <thread>

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "troupe/errors.h"

namespace troupe {
namespace {

using namespace std::chrono_literals;

std::string run(ChildProgram& program) {
  std::string out;
  while (program.runs(1s, [&](std::string_view text) { out += text; })) {
  }
  return out;
}

TEST(ChildProgram, AnExitDoesNotKillAProgramThatIsStarting) {
  std::vector<std::jthread> starters(4);
  for (auto& starter : starters) {
    starter = std::jthread([] {
      for (int i = 0; i < 200; ++i) {
        ChildProgram program({.command = {"/bin/true"}});
        while (program.runs(std::chrono::seconds(1), {})) {
        }
        ASSERT_EQ(program.status(), 0) << program.ending();
        ASSERT_FALSE(program.left_others_behind());
      }
    });
  }
}

TEST(ChildProgram, HasItsOutputEnvironmentAndExitStatus) {
  ChildProgram program({.command = {"sh", "-c", "echo $WORD; pwd; echo bad >&2; exit 3"},
                        .environment = {"WORD=good"},
                        .folder = "/usr"});
  EXPECT_EQ(run(program), "good\n/usr\nbad\n");
  EXPECT_EQ(program.status(), 3);
  EXPECT_EQ(program.ending(), "exited with status 3");
  EXPECT_FALSE(program.left_others_behind());
}

TEST(ChildProgram, LeftoverProcessesAreKilled) {
  ChildProgram program({.command = {"sh", "-c", "setsid sleep 1000 >/dev/null 2>&1 & echo $!"}});
  pid_t left = std::stoi(run(program));
  EXPECT_TRUE(program.left_others_behind());
  EXPECT_NE(::kill(left, 0), 0);
}

TEST(ChildProgram, OtherChildProcessesAreNotAffected) {
  ChildProgram program({.command = {"sh", "-c", "sleep 0.05"}});
  pid_t other = ::fork();
  if (other == 0) {
    ::pause();
    ::_exit(0);
  }
  run(program);
  int status = 0;
  EXPECT_EQ(::waitpid(other, &status, WNOHANG), 0);
  ::kill(other, SIGKILL);
  ::waitpid(other, &status, 0);
}

TEST(ChildProgram, IsKilledIfItIgnoresTheStopRequest) {
  ChildProgram program(
      {.command = {"sh", "-c", "trap '' TERM; echo ready; while :; do sleep 1; done"}, .grace = 50ms});
  std::string out;
  while (program.runs(1s, [&](std::string_view text) { out += text; }))
    if (out == "ready\n") program.terminate();
  EXPECT_EQ(program.status(), 128 + SIGKILL);
}

TEST(ChildProgram, KeepsRunningAfterClosingItsOutput) {
  ChildProgram program({.command = {"sh", "-c", "exec >&- 2>&-; exit 4"}});
  run(program);
  EXPECT_EQ(program.status(), 4);
}

TEST(ChildProgram, AMissingExecutableIsNamed) {
  EXPECT_THROW(ChildProgram({.command = {"no-such-program"}}), NotFound);
  EXPECT_THROW(ChildProgram({.command = {"./no-such-program"}, .folder = "/usr"}), NotFound);
}

}  // namespace
}  // namespace troupe
