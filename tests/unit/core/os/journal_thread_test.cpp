#include "core/os/journal_thread.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TEST(JournalThread, ALingeringThreadSeesEachNextJobWithoutSleeping) {
  constexpr int kJobs = 20;
  std::atomic<int> ran = 0, lingered = 0;
  JournalThread thread([&](const std::atomic<bool>& has_job) {
    EXPECT_FALSE(has_job);
    ++lingered;
    while (ran < kJobs && !has_job) std::this_thread::yield();
  });
  for (int job = 1; job <= kJobs; ++job) {
    thread.post([&ran] {
      ++ran;
      return JournalThread::Again();
    });
    while (lingered < job) std::this_thread::yield();
    EXPECT_EQ(ran, job);
  }
}

}  // namespace
}  // namespace troupe
