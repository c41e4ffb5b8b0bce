// Nodes and GPUs that are out of service, in the control store.
#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

class NodeFaults : public ::testing::Test {
 protected:
  void report(const std::string& node, const NodeFault& fault) {
    cluster.apply(FaultsReported{1, cluster.agents.at(node).id, {fault}});
  }
  const NodeRecord& record(const std::string& node) {
    return *cluster.core().node(cluster.agents.at(node).id);
  }
  std::string node_of(JobId job) {
    return cluster.job(job).state == JobState::running ? cluster.job(job).history.back().nodes.at(0) : "";
  }
  // Runs a job that starts on the node "bad", fails there, and exits with `status_elsewhere` on other nodes.
  void run_from_bad_node(int status_elsewhere) {
    JobSpec spec = spec_of(1);
    spec.retries = 1;
    drain("good", true);
    JobId job = cluster.submit(spec);
    ASSERT_EQ(node_of(job), "bad");
    drain("good", false);
    cluster.apply(NodeDrain{1, "bad", true, -1, false});
    cluster.exit("bad", job, 1);
    cluster.advance(600'000);
    ASSERT_EQ(node_of(job), "good");
    cluster.exit("good", job, status_elsewhere);
    cluster.apply(NodeDrain{1, "bad", false, -1, false});
  }
  void drain(const std::string& node, bool is_on) { cluster.apply(NodeDrain{1, node, is_on, -1, true}); }

  JobCluster cluster;
};

TEST_F(NodeFaults, AJobLeavesAFaultyGpuWithoutUsingARetry) {
  cluster.add_node("a", 4, 2);
  JobId job = cluster.submit(spec_of(1, 1));
  std::uint16_t slot = cluster.agents["a"].tasks.begin()->second.gpus.at(0);
  report("a", {slot, "xid", "Xid 79"});
  cluster.exit("a", job, 137);
  cluster.advance(600'000);
  ASSERT_EQ(node_of(job), "a");
  EXPECT_NE(cluster.agents["a"].tasks.rbegin()->second.gpus.at(0), slot);
  JobId second = cluster.submit(spec_of(1, 1));
  EXPECT_EQ(node_of(second), "");
  drain("a", false);
  EXPECT_EQ(node_of(second), "a");
}

class MissingProgram : public NodeFaults {
 protected:
  // Returns a job that could not start on the node "bad", while the node "busy" is full.
  JobId fail_on_bad_node() {
    cluster.add_node("busy", 1);
    blocker = cluster.submit(spec_of(1));
    cluster.add_node("bad", 1);
    JobSpec spec = spec_of(1);
    spec.retries = 5;
    JobId job = cluster.submit(spec);
    cluster.exit("bad", job, 127);
    cluster.advance(600'000);
    EXPECT_EQ(node_of(job), "");
    EXPECT_NE(cluster.reason(job).find("avoids node bad"), std::string::npos) << cluster.reason(job);
    return job;
  }

  JobId blocker;
};

TEST_F(MissingProgram, ARetryTriesEveryNodeAndThenAny) {
  JobId job = fail_on_bad_node();
  cluster.exit("busy", blocker, 0);
  ASSERT_EQ(node_of(job), "busy");
  cluster.exit("busy", job, 127);
  cluster.advance(600'000);
  EXPECT_NE(node_of(job), "");
}

TEST_F(MissingProgram, ARetryReturnsWhenTheOtherNodeIsDrained) {
  JobId job = fail_on_bad_node();
  drain("busy", true);
  EXPECT_EQ(node_of(job), "bad");
}

TEST_F(NodeFaults, AFaultOutlivesTheHeadAndTheAgent) {
  cluster.add_node("a", 4);
  report("a", {NodeFault::kWholeNode, "health_check", "no InfiniBand"});
  cluster.restart_head();
  cluster.join("a");
  cluster.kill_agent("a");
  cluster.join("a");
  JobId job = cluster.submit(spec_of(1));
  EXPECT_EQ(node_of(job), "");
  EXPECT_NE(cluster.reason(job).find("out of service"), std::string::npos) << cluster.reason(job);
  report("a", {NodeFault::kWholeNode, "health_check", "", 0, true});
  EXPECT_EQ(node_of(job), "a");
}

TEST_F(NodeFaults, AJobStaysIfNoOtherNodeCouldHoldIt) {
  cluster.add_node("large", 8);
  cluster.add_node("small", 2);
  JobId job = cluster.submit(spec_of(8));
  report("large", {NodeFault::kWholeNode, "disk", "the disk is full"});
  cluster.advance(600'000);
  EXPECT_EQ(node_of(job), "large");
}

TEST_F(NodeFaults, AFaultOfManyNodesStopsEvicting) {
  for (const char* name : {"a", "b", "c"}) cluster.add_node(name, 1);
  JobId job = cluster.submit(spec_of(1));
  std::string own = node_of(job);
  for (const std::string& name : {std::string(own == "a" ? "b" : "a"), own})
    report(name, {NodeFault::kWholeNode, "disk", "the disk is full"});
  cluster.advance(600'000);
  EXPECT_EQ(node_of(job), own);
}

TEST(FailureLedger, TheSuccessOfAnotherJobOfTheArrayProvesNothing) {
  FailureLedger ledger(1);
  ledger.failed({1}, {2}, "a");
  EXPECT_TRUE(ledger.succeeded({1}, {3}, {"b"}).empty());
  EXPECT_EQ(ledger.succeeded({1}, {2}, {"b"}), std::vector<std::string>{"a"});
}

TEST(FailureLedger, OneUserCannotTakeANodeOutOfService) {
  FailureLedger ledger(2);
  auto run = [&](JobId job, const char* user) {
    ledger.failed(job, job, "a", user);
    return ledger.succeeded(job, job, {"b"});
  };
  for (std::uint64_t job = 1; job <= 3; ++job) EXPECT_TRUE(run({job}, "alice").empty());
  EXPECT_EQ(run({4}, "bob"), std::vector<std::string>{"a"});
}

TEST_F(NodeFaults, JobsThatFailOnlyOnOneNodeTakeItOutOfService) {
  for (const char* name : {"bad", "good"}) cluster.add_node(name, 1);
  for (int job = 0; job < 2; ++job) run_from_bad_node(0);
  EXPECT_TRUE(record("bad").health.faults().empty());
  run_from_bad_node(0);
  ASSERT_EQ(record("bad").health.faults().size(), 1U);
  EXPECT_EQ(record("bad").health.faults()[0].cause, "job_failures");
}

TEST_F(NodeFaults, JobsThatFailEverywhereTakeNothingOutOfService) {
  for (const char* name : {"bad", "good"}) cluster.add_node(name, 1);
  for (int job = 0; job < 10; ++job) run_from_bad_node(1);
  EXPECT_TRUE(record("bad").health.faults().empty());
  EXPECT_TRUE(record("good").health.faults().empty());
}

}  // namespace
}  // namespace troupe::gcs::job_tests
