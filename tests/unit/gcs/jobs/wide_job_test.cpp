// Checks which node is reserved for a job that needs a whole node while a program's workers come and go.
#include <map>
#include <random>
#include <set>

#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

// An endless job holds one of the two GPUs of node a, and a program holds the other three GPUs of the
// cluster.
class WideJob {
 public:
  explicit WideJob(bool has_queues = true) {
    cluster.add_node("a", 4, 2);
    if (has_queues) set_queues();
    endless = submit(kDefaultQueue, 1);
    cluster.add_node("b", 4, 2);
    program_ = std::get<JobOpened>(cluster.apply(JobOpen{1, {}}));
  }

  void set_queues() {
    has_queues_ = true;
    cluster.apply(
        SetQueues{0, {{{.name = kDefaultQueue}, {.name = "two", .quota = spec_of(1, 2).resources}}}});
  }

  JobId submit(const std::string& queue, double gpus) {
    JobSpec spec = spec_of(1, gpus);
    spec.user = queue;
    spec.queue = has_queues_ ? queue : kDefaultQueue;
    cluster.advance(1);
    return cluster.submit(spec);
  }

  ActorId spawn(const std::string& class_name, double cpus = 1, GangId gang = {}) {
    auto spec = std::make_shared<ActorSpec>();
    spec->actor = {next_id()};
    spec->class_name = class_name;
    spec->resources = spec_of(cpus, 1).resources;
    spec->seat.gang = gang;
    // Without queues, actors are spread over the nodes instead of packed.
    if (!has_queues_ && cluster.core().placement().node(cluster.agents.at("a").id)->fits(spec->resources))
      spec->node = "a";
    cluster.advance(1);
    cluster.apply(Spawn{1, program_.process, {spec}});
    return spec->actor;
  }

  ActorId spawn_from(ActorId parent) {
    auto spec = std::make_shared<ActorSpec>();
    spec->actor = actor_of(actor(parent).process, 1);
    spec->resources = spec_of(1, 1).resources;
    cluster.apply(Spawn{1, actor(parent).process, {spec}});
    return spec->actor;
  }

  ActorId spawn_in_new_gang(const std::string& class_name) {
    auto gang = std::make_shared<GangSpec>();
    gang->demand = {.id = {next_id()}, .bundles = {spec_of(1, 1).resources}, .queue = kDefaultQueue};
    cluster.advance(1);
    cluster.apply(GangCreate{1, program_.process, gang});
    return spawn(class_name, 1, gang->demand.id);
  }

  const ActorRecord& actor(ActorId id) const { return *cluster.core().actor(id); }
  bool is_on_b(ActorId id) const { return actor(id).node == cluster.agents.at("b").id; }

  void reach_boundary(ActorId id) {
    report_alive(id);
    cluster.apply(Renew{actor(id).process, id, true});
  }

  void lend(ActorId id, bool on) {
    report_alive(id);
    cluster.apply(Lend{actor(id).process, id, on});
  }

  void wait_for_a_while(ActorId id) {
    lend(id, true);
    cluster.advance(5'000);
    lend(id, true);
  }

  // Submits the wide job, and returns whether the GPU that this worker leaves is kept for that job.
  bool keeps_gpu_of(ActorId worker) {
    submit("two", 2);
    ActorId successor = spawn("worker");
    leave(worker);
    return !actor(successor).node;
  }

  void leave(ActorId id) {
    ActorDestroyed destroyed{actor(id).node, id, actor(id).incarnation};
    cluster.apply(Kill{0, id});
    cluster.apply(destroyed);
  }

  JobCluster cluster;
  JobId endless;

 private:
  void report_alive(ActorId id) { cluster.apply(ActorAlive{actor(id).node, id, actor(id).incarnation, {}}); }
  std::uint64_t next_id() { return program_.process.value << kActorCounterBits | ++last_id_; }

  bool has_queues_ = false;
  JobOpened program_;
  std::uint64_t last_id_ = 0;
};

// Workers start slowly, so the others may not have reached their first boundary when one of them leaves.
TEST(WideJobReservation, TheJobStartsWhenEachWorkerOnItsNodeHasGivenWayOnce) {
  for (unsigned seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    std::mt19937 random(seed);
    WideJob test(seed % 2 == 0);
    std::vector<ActorId> workers(4);
    for (ActorId& id : workers) id = test.spawn("worker");
    JobId wide = test.submit("two", 2);
    std::set<ActorId> past_boundary;
    int departures_from_b = 0;
    while (departures_from_b < 2) {
      ActorId& id = workers[random() % workers.size()];
      if (!test.actor(id).node) continue;
      if (past_boundary.insert(id).second) {
        test.reach_boundary(id);
        continue;
      }
      ASSERT_TRUE(test.cluster.core().should_give_way(id, false)) << "seed " << seed;
      departures_from_b += test.is_on_b(id) ? 1 : 0;
      test.leave(id);
      id = test.spawn("worker");
    }
    EXPECT_NE(test.cluster.job(wide).state, JobState::waiting) << "seed " << seed;
  }
}

TEST(WideJobReservation, OnlyAnActorOfTheSameKindCountsAsTheSuccessorOfAWorker) {
  auto is_node_b_reserved = [](const std::string& class_name, double cpus) {
    WideJob test;
    ActorId on_a = test.spawn("worker");
    test.reach_boundary(on_a);
    ActorId on_b = test.spawn("worker");
    EXPECT_TRUE(test.is_on_b(on_b) && test.is_on_b(test.spawn(class_name, cpus)));
    return test.keeps_gpu_of(on_b);
  };
  EXPECT_TRUE(is_node_b_reserved("worker", 1));
  EXPECT_FALSE(is_node_b_reserved("replica", 1));
  EXPECT_FALSE(is_node_b_reserved("worker", 2));
}

TEST(WideJobReservation, OnlyAGangOfTheSameClassCountsAsTheSuccessorOfAGang) {
  auto is_node_b_reserved = [](const std::string& class_name) {
    WideJob test;
    test.reach_boundary(test.spawn_in_new_gang("leader"));
    ActorId on_b = test.spawn("worker");
    test.reach_boundary(on_b);
    EXPECT_TRUE(test.is_on_b(on_b) && test.is_on_b(test.spawn_in_new_gang(class_name)));
    return test.keeps_gpu_of(on_b);
  };
  EXPECT_TRUE(is_node_b_reserved("leader"));
  EXPECT_FALSE(is_node_b_reserved("rank"));
  EXPECT_FALSE(
      is_node_b_reserved("worker"));  // It has the class and the resources of a worker, but is a gang.
}

TEST(WideJobReservation, AWorkerIsAvoidedWhileItsLoanHasLastedFiveSeconds) {
  for (unsigned seed = 1; seed <= 300 && !HasFailure(); ++seed) {
    std::mt19937 random(seed);
    WideJob test(seed % 2 == 0);
    std::vector<ActorId> workers{test.spawn("worker"), test.spawn("worker"), test.spawn("worker")};
    ASSERT_TRUE(test.is_on_b(workers[1]) && test.is_on_b(workers[2]));
    std::set<ActorId> waiting;
    bool has_any_boundary = false;
    for (unsigned step = 0; step <= seed / 20; ++step) {  // The shortest histories come first.
      ActorId id = workers[random() % workers.size()];
      if (auto choice = random() % 3; choice == 0) {
        test.reach_boundary(id);
        has_any_boundary = true;
      } else if (choice == 1) {
        test.wait_for_a_while(id);
        waiting.insert(id);
      } else {
        test.lend(id, false);
        if (random() % 2 == 0) test.lend(id, true);
        waiting.erase(id);
      }
    }
    if (!has_any_boundary) continue;  // The actors would not count as workers.
    bool prefers_b = !waiting.contains(workers[2]);
    EXPECT_EQ(test.keeps_gpu_of(workers[1]), prefers_b) << "seed " << seed;
  }
}

TEST(WideJobReservation, AWaitingWorkerMovesTheReservationWithoutAnyOtherEvent) {
  WideJob test;
  test.reach_boundary(test.spawn("worker"));
  ActorId on_b = test.spawn("worker");
  test.submit("two", 2);
  JobId narrow = test.submit(kDefaultQueue, 1);
  ASSERT_EQ(test.cluster.job(narrow).state, JobState::waiting);
  test.wait_for_a_while(on_b);
  EXPECT_NE(test.cluster.job(narrow).state, JobState::waiting);
}

TEST(WideJobReservation, TheJobWaitsForYoungerJobsInsteadOfAWaitingWorker) {
  WideJob test;
  JobId other = test.submit(kDefaultQueue, 1);
  ActorId waiting = test.spawn("worker");
  ASSERT_TRUE(test.is_on_b(waiting) && test.is_on_b(test.spawn("replica")));
  test.wait_for_a_while(waiting);
  std::vector<JobId> younger{test.submit(kDefaultQueue, 1), test.submit(kDefaultQueue, 1)};
  for (JobId id : {test.endless, other}) test.cluster.exit("a", id, 0);
  JobId wide = test.submit("two", 2);
  test.submit(kDefaultQueue, 1);
  ASSERT_EQ(test.cluster.job(wide).state, JobState::waiting);
  for (JobId id : younger) test.cluster.exit("a", id, 0);
  EXPECT_NE(test.cluster.job(wide).state, JobState::waiting);
}

TEST(WideJobReservation, ABoundaryCountsIfItPrecedesTheFirstQueues) {
  WideJob test(false);
  test.submit(kDefaultQueue, 1);
  ActorId on_b = test.spawn("worker");
  ASSERT_TRUE(test.is_on_b(on_b) && test.is_on_b(test.spawn("worker")));
  test.reach_boundary(on_b);
  test.set_queues();
  EXPECT_TRUE(test.keeps_gpu_of(on_b));
}

// Each worker that gives way stays for a while, as it does for an actor that its last function started.
TEST(WideJobReservation, RecurringWaitsDoNotStarveTheJob) {
  for (unsigned seed = 1; seed <= 60 && !HasFailure(); ++seed) {
    std::mt19937 random(seed);
    WideJob test(seed % 2 == 0);
    test.submit(kDefaultQueue, 1);
    if (seed % 3 == 0) test.cluster.apply(NodeDrain{0, "a"});
    const int longest = 15 + 5 * static_cast<int>(seed);
    ActorId next = test.spawn("worker");
    JobId wide = test.submit("two", 2);
    std::map<ActorId, int> exits_at;
    for (int second = 0; test.cluster.job(wide).state == JobState::waiting; ++second) {
      ASSERT_LT(second, 6 * longest) << "seed " << seed;
      if (test.actor(next).node) {
        test.reach_boundary(next);
        exits_at[next] = second + longest - static_cast<int>(random() % 5);
        next = test.spawn("worker");
      }
      std::erase_if(exits_at, [&](const auto& entry) {
        if (entry.second == second) test.leave(entry.first);
        return entry.second == second;
      });
      for (const auto& entry : exits_at) test.lend(entry.first, true);
      test.cluster.advance(1'000);
    }
  }
}

// The job must wait for the worker, which waits for an actor that it has started.
TEST(WideJobReservation, OnlyTheWorkOnWhichItsNodeDependsOvertakesTheJob) {
  for (bool has_queues : {true, false}) {
    WideJob test(has_queues);
    test.submit(kDefaultQueue, 1);
    ActorId worker = test.spawn("worker");
    test.reach_boundary(worker);
    JobId wide = test.submit("two", 2);
    ActorId successor = test.spawn("worker"), child = test.spawn_from(worker);
    JobId stranger = test.submit(kDefaultQueue, 1);
    test.cluster.advance(60'000);
    EXPECT_TRUE(test.is_on_b(child));
    test.leave(child);
    test.cluster.advance(60'000);
    EXPECT_FALSE(test.actor(successor).node);
    EXPECT_EQ(test.cluster.job(stranger).state, JobState::waiting);
    EXPECT_TRUE(test.cluster.core().should_give_way(worker, false));
    test.leave(worker);
    EXPECT_NE(test.cluster.job(wide).state, JobState::waiting);
  }
}

}  // namespace
}  // namespace troupe::gcs::job_tests
