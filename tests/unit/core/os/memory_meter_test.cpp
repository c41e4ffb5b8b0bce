#include "core/os/memory_meter.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>

namespace troupe {
namespace {

TEST(MemoryMeter, CountsPagesThatForksShareOnce) {
  const std::string data(64 << 20, 'x');
  std::vector<pid_t> group = {::getpid()};
  std::uint64_t alone = MemoryMeter().measure(group);
  EXPECT_GE(alone, data.size());
  for (int i = 0; i < 3; ++i) {
    pid_t child = ::fork();
    while (child == 0) ::pause();
    ASSERT_GT(child, 0);
    group.push_back(child);
  }
  std::uint64_t together = MemoryMeter().measure(group);
  EXPECT_GE(together, data.size());
  EXPECT_LT(together, alone + data.size());
  EXPECT_GE(MemoryMeter().measure(group, UINT64_MAX), 4 * data.size());
  for (std::size_t i = 1; i < group.size(); ++i) {
    ::kill(group[i], SIGKILL);
    ::waitpid(group[i], nullptr, 0);
  }
}

}  // namespace
}  // namespace troupe
