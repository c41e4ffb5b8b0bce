// Queues that are bound to nodes, limit their users, or reclaim their quota from all work.
#include <gmock/gmock.h>

#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Queue bound_queue(const std::string& name, std::vector<std::string> nodes) {
  return {.name = name, .nodes = std::make_shared<NodeSet>(NodeSet{std::move(nodes), {}})};
}

JobId submit_to(JobCluster& cluster, const std::string& queue, JobSpec spec,
                const std::string& user = "ada@one") {
  spec.queue = queue;
  spec.user = user;
  return cluster.submit(std::move(spec));
}

bool is_running(const JobCluster& cluster, JobId id) { return cluster.job(id).state == JobState::running; }

std::vector<JobId> preempted_jobs(const JobCluster& cluster) {
  std::vector<JobId> ids;
  for (const auto& [id, job] : cluster.core().batch().jobs())
    if (std::ranges::count(job.history, AttemptCause::preempted, &JobAttempt::cause) > 0) ids.push_back(id);
  return ids;
}

TEST(QueueRules, ABindingOutlastsTheHeadAndAppliesToWaitingJobsWhenItChanges) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  cluster.add_node("b", 1);
  cluster.apply(SetQueues{0, {{bound_queue("one", {"b"})}}});
  JobId first = submit_to(cluster, "one", spec_of(1)), second = submit_to(cluster, "one", spec_of(1));
  cluster.restart_head();
  cluster.join("a");
  cluster.join("b");
  cluster.advance(60'000);
  EXPECT_THAT(cluster.job(first).history.back().nodes, ElementsAre("b"));
  EXPECT_THAT(cluster.reason(second), HasSubstr("on the nodes of queue one"));
  cluster.apply(SetQueues{0, {{bound_queue("one", {"a"})}}});
  EXPECT_TRUE(is_running(cluster, first));
  ASSERT_TRUE(is_running(cluster, second));
  EXPECT_THAT(cluster.job(second).history.back().nodes, ElementsAre("a"));
}

TEST(QueueRules, EachSetOfNodesHasAReservationOfItsOwn) {
  JobCluster cluster;
  cluster.add_node("a", 2);
  cluster.add_node("b", 2);
  cluster.add_node("c", 2);
  cluster.apply(SetQueues{0, {{bound_queue("one", {"a"}), bound_queue("two", {"b"})}}});
  std::map<std::string, JobId> narrow, wide, later;
  for (const char* queue : {"one", "two"}) narrow[queue] = submit_to(cluster, queue, spec_of(1));
  for (const char* queue : {"one", "two"}) wide[queue] = submit_to(cluster, queue, spec_of(2));
  for (const char* queue : {"one", "two"}) later[queue] = submit_to(cluster, queue, spec_of(1));
  for (const char* queue : {"one", "two"})
    EXPECT_EQ(cluster.reason(later[queue]),
              "would delay job " + to_string(wide[queue]) + ", which is ahead of it");
  cluster.exit("b", narrow["two"], 0);
  EXPECT_TRUE(is_running(cluster, wide["two"]));
}

TEST(QueueRules, AUsersLimitCoversChildQueuesAndHoldsBackNoOtherUser) {
  JobCluster cluster;
  cluster.add_node("a", 16, 8);
  Queue lab{.name = "lab", .user_limit = spec_of(0, 2).resources, .user_jobs = 3};
  cluster.apply(SetQueues{0, {{lab, {.name = "one", .parent = "lab"}, {.name = "two", .parent = "lab"}}}});
  JobId first = submit_to(cluster, "one", spec_of(1, 2));
  JobId beyond_gpus = submit_to(cluster, "two", spec_of(1, 1), "ada@two");
  EXPECT_EQ(cluster.reason(beyond_gpus), "its user has reached the user_limit of queue lab");
  EXPECT_TRUE(is_running(cluster, submit_to(cluster, "two", spec_of(1, 1), "bob@two")));
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(is_running(cluster, submit_to(cluster, "one", spec_of(1))));
  JobId beyond_jobs = submit_to(cluster, "one", spec_of(1));
  cluster.restart_head();
  cluster.join("a");
  cluster.advance(60'000);
  EXPECT_EQ(cluster.wait_reason(beyond_jobs), WaitReason::queue_limit);
  cluster.exit("a", first, 0);
  EXPECT_NE(is_running(cluster, beyond_gpus), is_running(cluster, beyond_jobs));

  JobSpec large = spec_of(1, 3);
  large.queue = "one";
  EXPECT_THAT(std::get<Error>(cluster.apply(SubmitJob{1, large, {}})).message,
              HasSubstr("exceeds the user_limit"));
}

TEST(QueueRules, AQueueReclaimsExactlyItsQuotaFromWorkThatIsNotPreemptible) {
  for (bool reclaims_all : {false, true}) {
    JobCluster cluster;
    cluster.add_node("a", 8, 4);
    Queue lender{.name = "lender", .quota = spec_of(0, 1).resources, .reclaims_all = reclaims_all};
    cluster.apply(SetQueues{0, {{lender, {.name = "borrower", .quota = spec_of(0, 1).resources}}}});
    JobId last;
    for (int i = 0; i < 4; ++i) {
      last = submit_to(cluster, "borrower", spec_of(1, 1));
      cluster.advance(1'000);
    }
    JobId owed = submit_to(cluster, "lender", spec_of(1, 1));
    submit_to(cluster, "lender", spec_of(1, 1));
    const std::vector<JobId> expected(reclaims_all ? 1 : 0, last);
    ASSERT_EQ(preempted_jobs(cluster), expected);
    cluster.exit("a", last, 143);
    EXPECT_TRUE(is_running(cluster, owed));
    EXPECT_EQ(cluster.job(last).state, reclaims_all ? JobState::waiting : JobState::failed);
    EXPECT_EQ(preempted_jobs(cluster), expected);
  }
}

TEST(QueueRules, ReclaimingSparesGuaranteedWorkAndPrefersPreemptibleWork) {
  JobCluster cluster;
  cluster.add_node("a", 8, 3);
  Queue lender{.name = "lender", .quota = spec_of(0, 3).resources, .reclaims_all = true};
  Queue department{.name = "department", .quota = spec_of(0, 1).resources};
  cluster.apply(SetQueues{0, {{lender, department, {.name = "team", .parent = "department"}}}});
  JobSpec willing = spec_of(1, 1);
  willing.preemptible = true;
  JobId preemptible = submit_to(cluster, "default", willing);
  cluster.advance(1'000);
  JobId borrower = submit_to(cluster, "default", spec_of(1, 1));
  submit_to(cluster, "team", spec_of(1, 1));
  submit_to(cluster, "lender", spec_of(1, 1));
  EXPECT_THAT(preempted_jobs(cluster), ElementsAre(preemptible));
  for (int i = 0; i < 2; ++i) submit_to(cluster, "lender", spec_of(1, 1));
  EXPECT_THAT(preempted_jobs(cluster), ElementsAre(preemptible, borrower));
}

TEST(QueueRules, AQuotaOfCpusProtectsNoGpusAndDoesNotTakeThemBack) {
  JobCluster cluster;
  cluster.add_node("a", 4, 1);
  Queue gpus{.name = "gpus", .quota = spec_of(0, 1).resources, .reclaims_all = true};
  Queue cpus{.name = "cpus", .quota = spec_of(4).resources, .reclaims_all = true};
  cluster.apply(SetQueues{0, {{gpus, cpus}}});
  JobId borrower = submit_to(cluster, "cpus", spec_of(4, 1));
  JobId owner = submit_to(cluster, "gpus", spec_of(4, 1));
  ASSERT_THAT(preempted_jobs(cluster), ElementsAre(borrower));
  cluster.exit("a", borrower, 143);
  cluster.advance(600'000);
  EXPECT_TRUE(is_running(cluster, owner));
  EXPECT_THAT(preempted_jobs(cluster), ElementsAre(borrower));
}

TEST(QueueRules, AQuotaOfCpusProtectsWorkThatHoldsNoGpus) {
  JobCluster cluster;
  cluster.add_node("a", 4, 1);
  Queue both{.name = "both", .quota = spec_of(4, 1).resources, .reclaims_all = true};
  cluster.apply(SetQueues{0, {{both, {.name = "cpus", .quota = spec_of(4).resources}}}});
  submit_to(cluster, "cpus", spec_of(4));
  submit_to(cluster, "both", spec_of(4, 1));
  EXPECT_THAT(preempted_jobs(cluster), ElementsAre());
}

}  // namespace
}  // namespace troupe::gcs::job_tests
