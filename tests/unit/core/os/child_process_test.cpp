#include "core/os/child_process.h"

#include <gtest/gtest.h>
#include <poll.h>

#include "core/os/process_tree.h"

namespace troupe {
namespace {

using namespace std::chrono_literals;

SpawnOptions script(const std::string& text) { return {"/bin/sh", {"sh", "-c", text}}; }

TEST(ChildProcess, KeepsItsStatus) {
  auto child = ChildProcess::spawn(script("exit 3"));
  EXPECT_EQ(shell_status(child->wait_for(60s).value_or(0)), 3);
  EXPECT_EQ(shell_status(child->poll().value_or(0)), 3);
}

TEST(ChildProcess, AFailedStartCarriesItsErrno) {
  EXPECT_EQ(ChildProcess::spawn({"/nowhere", {"nowhere"}}).error().error_number, ENOENT);
}

TEST(ChildProcess, TheDestructorKillsTheProcessGroup) {
  auto pipe = open_pipe();
  SpawnOptions options = script("/bin/sleep 600 & echo; wait");
  options.fds = {{pipe->writer.get(), STDOUT_FILENO}};
  {
    auto child = ChildProcess::spawn(options);
    pipe->writer.reset();
    char line_break = 0;
    ASSERT_EQ(::read(pipe->reader.get(), &line_break, 1), 1);
    EXPECT_EQ(child->wait_for(1ms), std::nullopt);
    EXPECT_EQ(list_descendants({child->pid()}).size(), 1U);
  }
  pollfd closed{pipe->reader.get(), 0, 0};
  EXPECT_EQ(::poll(&closed, 1, 60'000), 1);
}

}  // namespace
}  // namespace troupe
