#include "gcs/queue/replay.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "tests/unit/gcs/amounts.h"

namespace troupe::gcs {
namespace {

struct Known {
  Policy policy;
  double average, makespan;  // seconds
  std::size_t preemptions;
};

class ReplayTest : public ::testing::TestWithParam<Known> {};

// Compares with the results of other simulators for the 60-job trace that the Tiresias project published.
TEST_P(ReplayTest, MatchesOtherSimulatorsOnTheTiresiasTrace) {
  const char* path = std::getenv("TROUPE_TEST_TIRESIAS_TRACE");
  if (!path) GTEST_SKIP() << "set TROUPE_TEST_TIRESIAS_TRACE to the path of Tiresias's 60_job.csv";
  std::ifstream file(path);
  ASSERT_TRUE(file) << "cannot read " << path;
  std::stringstream text;
  text << file.rdbuf();
  auto trace = read_trace(text.str(), "trace");
  ASSERT_TRUE(trace) << trace.error().message;
  Replay done = replay(*trace, {GetParam().policy, {}, {amounts(0, 8)}});
  EXPECT_NEAR(done.average() / 1000, GetParam().average, 1);
  EXPECT_NEAR(static_cast<double>(done.makespan()) / 1000, GetParam().makespan, 1);
  EXPECT_EQ(done.preemptions, GetParam().preemptions);
}

TraceJob job(const std::string& name, double gpus, Time submitted, Time duration) {
  TraceJob one;
  one.name = name;
  one.gpus = gpus;
  one.submitted = submitted;
  one.duration = duration;
  return one;
}

TEST(ReplayStatistics, AreComputedFromTheJobs) {
  std::vector<TraceJob> trace{job("a", 1, 1000, 4000), job("b", 2, 1000, 2000), job("c", 3, 2000, 1000)};
  Replay done = replay(trace, {Policy::fifo, {}, {amounts(0, 2)}});
  EXPECT_EQ(done.jobs[0].ended, 5000);
  EXPECT_EQ(done.jobs[1].started, 5000);
  EXPECT_EQ(done.jobs[1].ended, 7000);
  EXPECT_EQ(done.jobs[2].ended, -1);  // Three GPUs need two nodes.
  EXPECT_EQ(done.jobs[2].reason, "the cluster cannot fit 2 different bundles even when idle");
  EXPECT_EQ(done.makespan(), 6000);
  EXPECT_EQ(done.average(), 5000);
  EXPECT_EQ(done.percentile(0.5), 4000);
  EXPECT_EQ(done.percentile(0.99), 6000);
  EXPECT_NEAR(done.utilization(), 8.0 / 12, 1e-9);
}

TEST(ReplayStatistics, UrgentJobsWaitForTheGracePeriod) {
  std::vector<TraceJob> trace{job("long", 2, 0, 10'000), job("urgent", 2, 1000, 1000)};
  trace[1].priority = 1;
  Replay done = replay(trace, {Policy::fair, {}, {amounts(0, 2)}, 3000});
  EXPECT_EQ(done.jobs[1].started, 4000);
  EXPECT_EQ(done.jobs[0].ended, 11'000);
  EXPECT_EQ(done.preemptions, 1u);
}

INSTANTIATE_TEST_SUITE_P(Policies, ReplayTest,
                         ::testing::Values(Known{Policy::fifo, 1556, 5747, 0},
                                           Known{Policy::backfill, 855, 4914, 0},
                                           Known{Policy::shortest, 563, 4962, 13},
                                           Known{Policy::attained, 790, 4454, 29}));

}  // namespace
}  // namespace troupe::gcs
