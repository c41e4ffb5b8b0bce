#include <random>

#include "gcs/jobs/command_text.h"
#include "job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

using Change = ChangeJobs::Change;

TEST(BatchJobs, ARestartedAgentKeepsItsJobAndItsGpu) {
  JobCluster cluster;
  cluster.add_node("a", 4, 2);
  JobId first = cluster.submit(spec_of(1, 1));
  JobId second = cluster.submit(spec_of(1, 1));
  cluster.exit("a", first, 0);
  GpuSlots taken = cluster.agents["a"].tasks.begin()->second.gpus;
  cluster.kill_agent("a");
  JobId both = cluster.submit(spec_of(1, 2));
  cluster.advance(200'000);
  EXPECT_EQ(cluster.reason(second), "node a is unreachable; waiting up to 1m52s for it to come back");
  cluster.restart_head();
  cluster.join("a");
  cluster.advance(1'000'000);
  EXPECT_EQ(cluster.job(second).state, JobState::running);
  EXPECT_EQ(cluster.core().placement().bundles().part(cluster.job(second).gang, 0)->gpus, taken);
  EXPECT_EQ(cluster.job(both).state, JobState::waiting);
  cluster.exit("a", second, 0);
  EXPECT_EQ(cluster.job(second).starts, 1U);
  EXPECT_EQ(cluster.job(both).state, JobState::running);
}

TEST(BatchJobs, AnAbsentNodeCostsARetryAndItsTaskIsStoppedLater) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  JobSpec spec = spec_of(1);
  spec.retries = 1;
  JobId id = cluster.submit(spec);
  cluster.kill_agent("a");
  cluster.add_node("b", 1);
  cluster.advance(320'000);
  EXPECT_EQ(cluster.job(id).history.front().cause, AttemptCause::node_lost);
  EXPECT_EQ(cluster.job(id).history.back().nodes, std::vector<std::string>{"b"});
  cluster.join("a");
  EXPECT_TRUE(cluster.agents["a"].tasks.begin()->second.was_asked_to_stop);
}

TEST(BatchJobs, TheFirstFailureStopsTheOtherNodes) {
  JobCluster cluster;
  cluster.add_node("a", 4);
  cluster.add_node("b", 4);
  JobSpec spec = spec_of(1);
  spec.nodes = 2;
  spec.launch = JobLaunch::node;
  JobId id = cluster.submit(spec);
  std::vector<std::string> nodes = cluster.job(id).history.back().nodes;
  EXPECT_TRUE(cluster.agents[nodes[1]].tasks.empty());  // It needs the port of rank 0.
  cluster.report(nodes[0]);
  cluster.exit(nodes[1], id, 3);
  EXPECT_EQ(cluster.job(id).state, JobState::running);
  cluster.exit(nodes[0], id, 143);
  EXPECT_EQ(cluster.job(id).status, 3);
  EXPECT_EQ(cluster.reason(id), "exited with status 3 on node " + nodes[1]);
}

TEST(BatchJobs, ASecondFailureIsReportedAfterTheFirst) {
  JobCluster cluster;
  cluster.add_node("a", 4);
  cluster.add_node("b", 4);
  JobSpec spec = spec_of(1);
  spec.nodes = 2;
  spec.launch = JobLaunch::node;
  JobId id = cluster.submit(spec);
  std::vector<std::string> nodes = cluster.job(id).history.back().nodes;
  cluster.report(nodes[0]);
  cluster.exit(nodes[1], id, 3);
  cluster.agents[nodes[0]].tasks.begin()->second.was_asked_to_stop = false;
  cluster.exit(nodes[0], id, 4);
  EXPECT_EQ(cluster.job(id).status, 3);
  EXPECT_EQ(cluster.job(id).history.back().last_lines,
            "Node " + nodes[0] + " also failed before it was asked to stop: exited with status 4\n");
}

TEST(BatchJobs, AnAttemptThatNeverStartedHasNoOutputToKeep) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  JobSpec spec = spec_of(1);
  spec.retries = 1;
  JobId id = cluster.submit(spec);
  EXPECT_FALSE(cluster.job(id).has_started_before(0));
  cluster.agents["a"].tasks.begin()->second.cause = AttemptCause::not_started;
  cluster.report("a");
  cluster.advance(1'000);
  cluster.restart_head();
  cluster.join("a");
  ASSERT_EQ(cluster.job(id).starts, 2U);
  EXPECT_FALSE(cluster.job(id).has_started_before(0));
  cluster.exit("a", id, 1);
  cluster.advance(1'000);
  ASSERT_EQ(cluster.job(id).starts, 3U);
  EXPECT_TRUE(cluster.job(id).has_started_before(0));
}

TEST(BatchJobs, RetriesBackOff) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  JobSpec spec = spec_of(1);
  spec.retries = 3;
  JobId id = cluster.submit(spec);
  for (Time pause : {1'000, 2'000, 4'000}) {
    cluster.exit("a", id, 1);
    cluster.advance(pause - 1);
    EXPECT_EQ(cluster.job(id).state, JobState::waiting);
    cluster.advance(1);
    EXPECT_EQ(cluster.job(id).state, JobState::running);
  }
  cluster.exit("a", id, 1);
  EXPECT_EQ(cluster.job(id).state, JobState::failed);
}

TEST(BatchJobs, AnOverdueJobIsPreemptedOnlyWhenThatHelps) {
  JobCluster cluster;
  cluster.add_node("a", 2);
  JobSpec spec = spec_of(1);
  spec.estimate = 8'000;
  JobId first = cluster.submit(spec);
  JobId large = cluster.submit(spec_of(2));
  spec.estimate = 2'000;
  JobId overdue = cluster.submit(spec);
  cluster.restart_head();
  cluster.join("a");
  cluster.advance(20'000);
  EXPECT_EQ(cluster.job(overdue).history.back().cause, AttemptCause::none);
  cluster.exit("a", first, 0);
  cluster.exit("a", overdue, 143);
  EXPECT_EQ(cluster.job(overdue).history.back().cause, AttemptCause::overran);
  EXPECT_EQ(cluster.job(overdue).attempts, 0U);
  EXPECT_EQ(cluster.job(large).state, JobState::running);
}

TEST(BatchJobs, AJobIsInfeasibleExactlyIfTheIdleClusterCannotFitIt) {
  for (JobLaunch launch : {JobLaunch::once, JobLaunch::node}) {
    for (std::uint32_t bundles = 1; bundles <= 5; ++bundles) {
      for (std::uint32_t cpus = 1; cpus <= 3; ++cpus) {
        JobCluster cluster;
        for (const char* name : {"a", "b"}) {
          cluster.add_node(name, 2);
          cluster.submit(spec_of(2));
        }
        JobSpec spec = spec_of(cpus);
        spec.nodes = bundles;
        spec.launch = launch;
        std::uint32_t per_node = launch == JobLaunch::once ? 2 / cpus : std::min(2 / cpus, 1U);
        EXPECT_EQ(cluster.wait_reason(cluster.submit(spec)),
                  bundles > 2 * per_node ? WaitReason::infeasible : WaitReason::resources)
            << bundles << " bundles of " << cpus << " CPUs, launch " << name_of(launch);
      }
    }
  }
}

TEST(BatchJobs, AJobAvoidsANodeThatExpiresFirst) {
  JobCluster cluster;
  cluster.add_node("a", 1, 0, 60'000);
  JobId blocker = cluster.submit(spec_of(1));
  JobSpec spec = spec_of(1);
  spec.time_limit = 30'000;
  JobId id = cluster.submit(spec);
  cluster.advance(40'000);
  cluster.exit("a", blocker, 0);
  EXPECT_EQ(cluster.reason(id), "it needs 30s, but node a reaches its time limit in 20s");
  EXPECT_EQ(cluster.wait_reason(id), WaitReason::unusable_nodes);
  spec.preemptible = true;
  EXPECT_EQ(cluster.job(cluster.submit(spec)).state, JobState::running);
}

TEST(BatchJobs, AFailurePropagatesAlongALongDependencyChain) {
  JobCluster cluster;
  cluster.add_node("a", 1);
  JobId first = cluster.submit(spec_of(1));
  JobId last = first;
  for (int i = 0; i < 200; ++i) {
    JobSpec spec = spec_of(1);
    spec.after = {last};
    last = cluster.submit(spec);
  }
  cluster.exit("a", first, 1);
  EXPECT_EQ(cluster.job(last).state, JobState::failed);
  EXPECT_EQ(cluster.started.size(), 1U);
}

TEST(BatchJobs, JobsAreForgottenInTheOrderInWhichTheyFinished) {
  JobCluster cluster({.jobs = {.max_finished = 2}});
  cluster.add_node("a", 4);
  JobId array = cluster.submit(spec_of(1), {0, 1, 2});
  for (std::uint64_t offset : {3, 1}) cluster.exit("a", {array.value + offset}, 0);
  cluster.restart_head();
  cluster.join("a");
  cluster.exit("a", {array.value + 2}, 0);
  EXPECT_FALSE(cluster.core().batch().knows({array.value + 3}));
  EXPECT_TRUE(cluster.core().batch().knows({array.value + 1}));
}

TEST(BatchJobs, AnArrayKeepsItsFailureWhenItsOldJobsAreForgotten) {
  JobCluster cluster({.jobs = {.max_finished = 2}});
  cluster.add_node("a", 8);
  JobId array = cluster.submit(spec_of(1), {0, 1, 2, 3, 4});
  for (std::uint64_t offset = 1; offset <= 5; ++offset)
    cluster.exit("a", {array.value + offset}, offset == 1 ? 3 : 0);
  EXPECT_FALSE(cluster.core().batch().knows({array.value + 2}));
  cluster.restart_head();
  cluster.join("a");
  JobSpec dependent = spec_of(1);
  dependent.after = {array};
  EXPECT_EQ(cluster.job(cluster.submit(dependent)).state, JobState::failed);
}

TEST(BatchJobs, TheHeadBoundsTheOutputThatItKeeps) {
  LogTails tails;
  tails.append({{1}, 1, 0, 0}, 3, "abc");
  tails.append({{1}, 1, 0, 0}, 5, "bcde");
  EXPECT_EQ(tails.find({1}, 1, 0)->bytes, "abcde");
  tails.append({{1}, 1, 0, 0}, 9, "hi");
  EXPECT_EQ(tails.find({1}, 1, 0)->bytes, "hi");
  for (std::uint64_t id = 2; id < 5'000; ++id) {
    tails.append({{id}, 1, 0, 0}, 100'000, std::string(100'000, 'x'));
    (void)tails.finish({id});
  }
  EXPECT_EQ(tails.find({2}, 1, 0)->bytes.size(), 0U);
  EXPECT_EQ(tails.find({2}, 1, 0)->size, 100'000U);
  EXPECT_EQ(tails.find({4'000}, 1, 0)->bytes.size(), LogTails::kPerOldJob);
  EXPECT_EQ(tails.find({4'999}, 1, 0)->bytes.size(), LogTails::kPerJob);
}

TEST(BatchJobs, ListingsHideTheValuesOfVariables) {
  EXPECT_EQ(
      command_text({"troupe", "--env", "A=1", "--env=B=2", "--", "env", "-i", "C=3", "D=4", "train", "lr=5"}),
      "troupe --env A=*** --env=B=*** -- env -i C=*** D=*** train lr=5");
}

// Submits jobs while the head and the agents crash, stall and come back.
class Storm {
 public:
  explicit Storm(unsigned seed) : random_(seed) {
    for (const char* name : kNodes) cluster_.add_node(name, 2, 2);
  }

  void step() {
    std::string node = kNodes[below(3)];
    FakeAgent& agent = cluster_.agents[node];
    unsigned action = below(20);
    if (action < 4) submit();
    if (action >= 4 && action < 9 && !agent.tasks.empty())
      cluster_.exit(node, std::next(agent.tasks.begin(), below(agent.tasks.size()))->first.job,
                    below(3) == 0 ? 1 : 0);
    if (action == 9) cluster_.kill_agent(node);
    if (action == 10 && below(2) == 0) cluster_.restart_head();
    if (action == 11 && agent.is_connected) cluster_.crash_during(cluster_.report_of(node));
    if (action >= 12 && action < 16 && !agent.is_connected) cluster_.join(node);
    if (action == 16) cluster_.advance(below(10) == 0 ? 400'000 : 1'500);
    if (action == 17 && !environments_.empty())
      cluster_.change(static_cast<Change>(below(3)),
                      std::next(environments_.begin(), below(environments_.size()))->first);
    if (action == 18) cluster_.apply(NodeDrain{0, node, below(2) == 0, 5'000});
    if (action == 19 && below(3) == 0) {  // The machine reboots.
      cluster_.kill_agent(node);
      agent.tasks.clear();
    }
    if (below(2) == 0) cluster_.report(node);
    check_jobs();
  }

  void settle() {
    cluster_.apply(ChangeJobs{1, Change::release, {}});
    for (int round = 0; round < 500; ++round) {
      for (const char* node : kNodes) {
        if (!cluster_.agents[node].is_connected) cluster_.join(node);
        if (round == 0) cluster_.apply(NodeDrain{0, node, false});
        for (const auto& [key, task] : std::map(cluster_.agents[node].tasks)) cluster_.exit(node, key.job, 0);
      }
      cluster_.advance(10'000);
      check_jobs();
      if (final_states_.size() == cluster_.core().batch().jobs().size()) break;
    }
    for (const auto& [id, job] : cluster_.core().batch().jobs()) {
      EXPECT_TRUE(job.is_finished()) << cluster_.reason(id);
      bool has_run =
          cluster_.started.contains({id, job.starts, 0, job.starts == 0 ? 0 : job.history.back().started});
      EXPECT_TRUE(has_run || job.state != JobState::succeeded);
    }
    for (const auto& [id, environment] : environments_) EXPECT_TRUE(cluster_.core().batch().knows(id));
    for (const auto& [key, environment] : cluster_.started)
      EXPECT_EQ(environment, environments_.at(cluster_.job(key.job).submission));
    EXPECT_TRUE(cluster_.core().gangs().empty());
  }

 private:
  static constexpr const char* kNodes[] = {"a", "b", "c"};

  int below(std::size_t bound) { return static_cast<int>(random_() % bound); }

  void submit() {
    JobSpec spec = spec_of(1 + below(2), below(3));
    spec.environment = {"KEY=" + std::to_string(random_())};
    spec.nodes = 1 + below(2);
    spec.launch = static_cast<JobLaunch>(below(2));
    spec.retries = below(3);
    spec.priority = below(2);
    spec.preemptible = below(3) == 0;
    spec.estimate = Time{1'000} * below(3);
    spec.array_limit = below(3);
    if (below(5) == 0 && !environments_.empty()) spec.after = {environments_.rbegin()->first};
    JobId id = cluster_.submit(
        spec, below(4) == 0 ? std::vector<std::uint32_t>{0, 1, 2} : std::vector<std::uint32_t>());
    EXPECT_TRUE(environments_.emplace(id, spec.environment).second);
  }

  void check_jobs() {
    for (const auto& [id, job] : cluster_.core().batch().jobs()) {
      if (job.is_finished()) final_states_.try_emplace(id, job.state);
      auto known = final_states_.find(id);
      EXPECT_TRUE(known == final_states_.end() || known->second == job.state);
    }
    for (const auto& [name, agent] : cluster_.agents) {
      std::set<std::uint16_t> used;
      for (const auto& [key, task] : agent.tasks) {
        if (task.cause != AttemptCause::none || task.was_asked_to_stop) continue;
        EXPECT_TRUE(!agent.is_connected || cluster_.core().batch().expects(key))
            << "a stray task keeps running";
        for (std::uint16_t gpu : task.gpus) EXPECT_TRUE(used.insert(gpu).second) << "two jobs share a GPU";
      }
    }
  }

  std::mt19937 random_;
  JobCluster cluster_;
  std::map<JobId, std::vector<std::string>> environments_;
  std::map<JobId, JobState> final_states_;
};

TEST(BatchJobs, EveryJobReachesOneFinalStateWhateverCrashes) {
  for (unsigned seed = 1; seed <= 500 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Storm storm(seed);
    for (int i = 0; i < 120 && !HasFailure(); ++i) storm.step();
    storm.settle();
  }
}

}  // namespace
}  // namespace troupe::gcs::job_tests
