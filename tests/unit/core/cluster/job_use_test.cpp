#include "core/cluster/job_use.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace troupe {
namespace {

constexpr std::uint64_t kUseMib = 1 << 20;

TEST(AttemptUse, KeepsAveragesAndPeaksOfALongJobInFewSamples) {
  AttemptUse use;
  int saves = 0;
  for (std::int64_t second = 10; second <= 86'400; second += 10) {
    std::uint64_t memory = (second == 50'000 ? 900 : 100) * kUseMib;
    for (std::uint32_t rank : {1U, 0U})
      saves +=
          use.add(rank, {second * 1000, second * 2000, 2, memory, 900 * kUseMib, 0.25 + 0.5 * rank}, false);
  }
  EXPECT_EQ(saves, 24 * 60);
  EXPECT_EQ(use.cpu_time(), 2 * use.task_time());
  EXPECT_DOUBLE_EQ(use.gpu_busy_time / static_cast<double>(use.gpu_measured_time), 0.5);
  EXPECT_LE(use.samples.size(), AttemptUse::kMaxSamples);
  EXPECT_GE(use.samples.size(), AttemptUse::kMaxSamples / 2);
  EXPECT_EQ(std::ranges::count(use.samples, 900U, &UseSample::memory_mib), 1);
  EXPECT_FLOAT_EQ(use.samples.back().cpus, 4);
}

TEST(AttemptUse, IgnoresRepeatedReportsAndKeepsTotalsAfterTheEnd) {
  AttemptUse use;
  use.add(0, {}, false);
  EXPECT_TRUE(use.tasks.empty());
  for (int repeat = 0; repeat < 2; ++repeat) use.add(0, {1000, 500, 0.5, kUseMib, 2 * kUseMib, 1}, false);
  EXPECT_EQ(use.gpu_measured_time, 1000);
  use.add(0, {}, true);  // A lost supervisor leaves no final measurement.
  EXPECT_EQ(use.cpu_time(), 500);
  EXPECT_EQ(use.memory(), 0U);
  EXPECT_EQ(use.peak_memory(), 2 * kUseMib);
}

}  // namespace
}  // namespace troupe
