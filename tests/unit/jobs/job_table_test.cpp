#include "actors/jobs/job_table.h"

#include <gtest/gtest.h>

namespace troupe::jobs {
namespace {

class Jobs : public ::testing::Test {
 protected:
  void add(std::uint32_t retries = 0) {
    JobPlan plan;
    plan.retries = retries;
    table_.add(7, plan, 100);
  }
  const JobState& job() { return *table_.find(7); }
  JobTable table_;
};

TEST_F(Jobs, RunAndEnd) {
  add();
  EXPECT_EQ(job().phase, JobPhase::waiting);
  EXPECT_TRUE(table_.begin(7, "n1", 7, 110));
  EXPECT_EQ(job().phase, JobPhase::running);
  EXPECT_FALSE(table_.end(7, 0, "exited with status 0", 120));
  EXPECT_EQ(job().phase, JobPhase::succeeded);
  EXPECT_EQ(job().began, 110);
  EXPECT_EQ(job().ended, 120);
}

TEST_F(Jobs, AFailureIsTriedAgainAsOftenAsWished) {
  add(1);
  EXPECT_TRUE(table_.begin(7, "n1", 7, 1));
  EXPECT_TRUE(table_.end(7, 3, "exited with status 3", 2));
  EXPECT_TRUE(table_.begin(7, "n1", 7, 3));
  EXPECT_FALSE(table_.end(7, 4, "exited with status 4", 4));
  EXPECT_EQ(job().phase, JobPhase::failed);
  EXPECT_EQ(job().status, 4);
  EXPECT_EQ(job().note, "exited with status 4");
  EXPECT_EQ(job().attempts, 2u);
}

TEST_F(Jobs, ALostNodeCountsAsAFailure) {
  add(1);
  EXPECT_TRUE(table_.begin(7, "n1", 7, 1));
  EXPECT_TRUE(table_.begin(7, "n2", 7, 2));
  EXPECT_EQ(job().node, "n2");
  EXPECT_FALSE(table_.begin(7, "n3", 7, 3));
  EXPECT_EQ(job().phase, JobPhase::failed);
  EXPECT_EQ(job().note, "node n2 or the job's runner on it was lost");
}

TEST_F(Jobs, WhatRanOnANodeThatIsGoneWaitsOrFails) {
  add(1);
  EXPECT_TRUE(table_.begin(7, "n1", 7, 1));
  table_.lose_node(7, 2);
  EXPECT_EQ(job().phase, JobPhase::waiting);
  EXPECT_EQ(job().node, "");
  EXPECT_TRUE(table_.begin(7, "n2", 7, 3));
  table_.lose_node(7, 4);
  EXPECT_EQ(job().phase, JobPhase::failed);
  EXPECT_EQ(job().note, "node n2 was lost");
  table_.forget(7);
  EXPECT_EQ(table_.find(7), nullptr);
}

TEST_F(Jobs, StopEndsItWhereverItIs) {
  add(5);
  EXPECT_TRUE(table_.begin(7, "n1", 7, 1));
  EXPECT_TRUE(table_.stop(7));
  EXPECT_FALSE(table_.end(7, 143, "was killed by signal 15 (SIGTERM)", 2));
  EXPECT_EQ(job().phase, JobPhase::stopped);
  EXPECT_FALSE(table_.stop(7));
  table_.add(8, {}, 3);
  EXPECT_TRUE(table_.stop(8));
  EXPECT_FALSE(table_.begin(8, "n1", 8, 4));
  EXPECT_EQ(table_.find(8)->phase, JobPhase::stopped);
  table_.add(9, {}, 5);
  table_.lose(9, "it was killed", 6);
  EXPECT_EQ(table_.find(9)->phase, JobPhase::failed);
}

TEST_F(Jobs, OldOnesAreForgottenAndNoneThatRuns) {
  table_.add(1, {}, 0);
  for (std::uint64_t number = 2; number < 3000; ++number) {
    table_.add(number, {}, 0);
    table_.lose(number, "", 0);
  }
  EXPECT_EQ(table_.all().size(), 1001u);
  EXPECT_EQ(table_.find(1)->phase, JobPhase::waiting);
}

}  // namespace
}  // namespace troupe::jobs
