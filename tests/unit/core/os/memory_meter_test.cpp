#include "core/os/memory_meter.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>
#include <thread>

namespace troupe {
namespace {

// The children share one buffer with this process, and each has its own copy of another one.
TEST(MemoryMeter, CountsPagesThatForksShareOnce) {
  constexpr std::size_t kBytes = 32 << 20;
  const std::string shared(4 * kBytes, 'x');
  std::string copied(kBytes, 'x');
  std::vector<pid_t> group = {::getpid()};
  MemoryMeter meter;
  std::uint64_t alone = meter.measure(group);
  EXPECT_GE(alone, shared.size() + copied.size());
  for (int i = 0; i < 2; ++i) {
    pid_t child = ::fork();
    if (child == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      for (std::size_t at = 0; at < kBytes; at += 4096) static_cast<volatile char&>(copied[at]) = 'y';
      for (;;) ::pause();
    }
    ASSERT_GT(child, 0);
    group.push_back(child);
  }
  std::uint64_t together = 0;
  while ((together = meter.measure(group)) < alone + kBytes * 3 / 2)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  std::uint64_t sum = meter.measure(group, UINT64_MAX);
  EXPECT_LT(together + shared.size() * 3 / 2, sum);
  for (std::size_t i = 1; i < group.size(); ++i) {
    ::kill(group[i], SIGKILL);
    ::waitpid(group[i], nullptr, 0);
  }
}

}  // namespace
}  // namespace troupe
