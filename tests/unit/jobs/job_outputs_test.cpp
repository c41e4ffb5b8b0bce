#include "actors/jobs/job_outputs.h"

#include <gtest/gtest.h>

namespace troupe::jobs {
namespace {

TEST(JobOutputs, WhatIsToldTwiceIsKeptOnce) {
  JobOutputs all;
  all.add(1, 5, 2, "a\n");
  all.add(1, 5, 4, "a\nb\n");
  all.add(1, 5, 2, "a\n");
  all.add(1, 9, 2, "c\n");
  EXPECT_EQ(all.of(1), (JobOutput{{5, "a\nb\n"}, {9, "c\n"}}));
  all.add(1, 9, 100, "z\n");  // after a gap
  EXPECT_EQ(all.of(1), (JobOutput{{9, "z\n"}}));
}

TEST(JobOutputs, OldJobsKeepLessAndAllTheirLastLines) {
  std::string much;
  while (much.size() < 2 * JobOutputs::kEach) much += "one more line\n";
  much += "the end\n";
  JobOutputs all;
  for (std::uint64_t job = 1; job <= 1000; ++job) all.add(job, 1, much.size(), much);
  std::size_t sum = 0;
  for (std::uint64_t job = 1; job <= 1000; ++job) {
    std::string text = all.of(job).at(1);
    ASSERT_TRUE(text.starts_with("one") && text.ends_with("the end\n"));
    sum += text.size();
  }
  EXPECT_LE(sum, JobOutputs::kAll);
  EXPECT_GT(all.of(1000).at(1).size(), JobOutputs::kEach - 20);
}

}  // namespace
}  // namespace troupe::jobs
