// Dependencies on other endings than success, begin times, excluded nodes and the grace period of a drain.
#include "core/cluster/step_session.h"
#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

TEST(JobOptions, DependenciesSelectByTheEnding) {
  for (int status : {0, 1}) {
    JobCluster cluster;
    cluster.add_node("a", 4);
    JobId first = cluster.submit(spec_of(1));
    JobSpec on_any = spec_of(1), on_failure = spec_of(1);
    on_any.after_any = on_failure.after_failure = {first};
    JobId any = cluster.submit(on_any), rescue = cluster.submit(on_failure);
    cluster.restart_head();
    cluster.join("a");
    EXPECT_EQ(cluster.reason(rescue), "waiting for job 1 to fail");
    cluster.exit("a", first, status);
    EXPECT_EQ(cluster.job(any).state, JobState::running);
    EXPECT_EQ(cluster.job(rescue).state, status == 0 ? JobState::stopped : JobState::running);
    EXPECT_EQ(cluster.job(cluster.submit(on_failure)).state, cluster.job(rescue).state);
  }
}

TEST(JobOptions, AJobBeginsAtItsTimeOnAnAllowedNode) {
  JobCluster cluster;
  cluster.add_node("a", 4);
  JobSpec spec = spec_of(1);
  spec.begin = cluster.now + 3'600'000;
  spec.excluded_nodes = {"a"};
  JobId id = cluster.submit(spec);
  cluster.restart_head();
  cluster.join("a");
  cluster.advance(3'599'000);
  EXPECT_EQ(cluster.wait_reason(id), WaitReason::begin_time);
  cluster.advance(1'000);
  EXPECT_EQ(cluster.job(id).state, JobState::waiting);
  cluster.add_node("b", 4);
  EXPECT_EQ(cluster.job(id).history.back().nodes.front(), "b");
}

TEST(JobOptions, ADrainGivesItsWholeNotice) {
  JobCluster cluster;
  cluster.add_node("a", 4);
  JobId id = cluster.submit(spec_of(1));
  cluster.apply(NodeDrain{1, "a", true, 60'000, true});
  EXPECT_EQ(cluster.job(id).grace, 58'000);
}

TEST(JobOptions, ANewMaximumBoundsTheWaitingJobs) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  JobId running = cluster.submit(spec_of(1)), waiting = cluster.submit(spec_of(1));
  Queue queue{.name = kDefaultQueue};
  queue.max_time_limit = 4'000;
  cluster.apply(SetQueues{0, {{queue}}});
  EXPECT_EQ(cluster.core().batch().spec(cluster.job(running)).time_limit, 0);
  EXPECT_EQ(cluster.core().batch().spec(cluster.job(waiting)).time_limit, 4'000);
}

TEST(JobOptions, NoRequeueWinsOverRetries) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  JobSpec spec = spec_of(1);
  spec.retries = 3;
  spec.no_requeue = true;
  JobId id = cluster.submit(spec);
  cluster.apply(NodeDrain{1, "a", true, 60'000, true});
  cluster.exit("a", id, 143);
  EXPECT_EQ(cluster.job(id).state, JobState::failed);
}

TEST(JobOptions, AJobWhoseResultTheHeadHasLostIsHeld) {
  JobCluster cluster;
  cluster.add_node("a", 4);
  JobSpec spec = spec_of(1), on_failure = spec_of(1);
  spec.no_requeue = true;
  JobId id = cluster.submit(spec);
  on_failure.after_failure = {id};
  JobId rescue = cluster.submit(on_failure);
  cluster.report("a");
  cluster.agents.at("a").tasks.clear();
  cluster.restart_head();
  cluster.join("a");
  EXPECT_EQ(cluster.wait_reason(id), WaitReason::held);
  EXPECT_EQ(cluster.wait_reason(rescue), WaitReason::dependency);
  cluster.apply(ChangeJobs{1, ChangeJobs::Change::release, {.ids = {id}}});
  EXPECT_EQ(cluster.job(id).state, JobState::running);
}

TEST(JobSteps, ASessionBelongsOnlyToTheAttemptThatItStates) {
  EXPECT_TRUE(slurm::is_step_of_attempt(slurm::step_session_id("ab", "1"), 1));
  EXPECT_FALSE(slurm::is_step_of_attempt(slurm::step_session_id("ab", "1"), 2));
  EXPECT_FALSE(slurm::is_step_of_attempt(slurm::step_session_id("ab", "11"), 1));
  EXPECT_TRUE(slurm::is_step_of_attempt("step-ab", 2));
  EXPECT_FALSE(slurm::is_step_of_attempt("ab", 1));
}

}  // namespace
}  // namespace troupe::gcs::job_tests
