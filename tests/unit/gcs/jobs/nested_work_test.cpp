// Checks what work inherits from its parents: their reservations, their loans and their time limits.
#include "tests/unit/gcs/jobs/job_cluster.h"

namespace troupe::gcs::job_tests {
namespace {

class NestedWork : public testing::Test {
 protected:
  NestedWork() { cluster_.add_node("a", 2, 2); }

  void set_queue(Queue queue) {
    queue.name = kDefaultQueue;
    cluster_.apply(SetQueues{0, {{std::move(queue)}}});
  }

  // Starts a program, inside the worker of `parent` if there is one.
  ProcessId open(ActorId parent = {}, const std::string& owner = "") {
    JobInfo info{.host_id = "a", .owner = owner};
    if (parent) info.environment = {"TROUPE_PROCESS=" + to_string(actor(parent).process)};
    return std::get<JobOpened>(cluster_.apply(JobOpen{1, info})).process;
  }

  ActorId spawn(ProcessId from, double cpus, double gpus = 0) {
    auto spec = std::make_shared<ActorSpec>();
    spec->actor = actor_of(from, ++last_id_);
    spec->resources = spec_of(cpus, gpus).resources;
    cluster_.apply(Spawn{1, from, {spec}});
    answer_orders();
    return spec->actor;
  }

  void kill(ActorId id) {
    cluster_.apply(Kill{0, id});
    answer_orders();
  }

  void answer_orders() {
    while (auto report = cluster_.next_actor_report()) cluster_.apply(std::move(*report));
  }

  const ActorRecord& actor(ActorId id) const { return *cluster_.core().actor(id); }
  bool is_alive(ActorId id) const { return actor(id).phase == ActorPhase::alive; }

  JobCluster cluster_;
  std::uint64_t last_id_ = 0;
};

TEST_F(NestedWork, AProgramInATrialUsesWhatTheTrialHasReserved) {
  ProcessId sweep = open();
  spawn(sweep, 1, 1);
  ActorId trial = spawn(sweep, 1, 1);
  ProcessId script = open(trial);
  ActorId first = spawn(script, 1, 1), second = spawn(script, 1, 1);
  ASSERT_TRUE(is_alive(first));
  EXPECT_EQ(actor(first).gpus, actor(trial).gpus);
  EXPECT_FALSE(is_alive(second));
  EXPECT_FALSE(is_alive(spawn(open(trial, "eve"), 1)));

  kill(first);
  EXPECT_TRUE(is_alive(second));
  cluster_.advance(10'000);
  double gpu_seconds = 0;
  for (const JobUsage& row : cluster_.core().usage({}, cluster_.now).rows) gpu_seconds += row.gpu_seconds;
  EXPECT_DOUBLE_EQ(gpu_seconds, 20);

  ActorDestroyed destroyed{actor(trial).node, trial, actor(trial).incarnation};
  cluster_.apply(Kill{0, trial});
  cluster_.apply(destroyed);
  EXPECT_EQ(cluster_.core().placement().node(destroyed.node)->free().amount("gpu"), 0);
  answer_orders();
  EXPECT_EQ(actor(second).phase, ActorPhase::dead);
}

TEST_F(NestedWork, OnlyTheChildOfAWaitingFunctionGetsItsCpuAtTheLimit) {
  set_queue({.limit = spec_of(1).resources});
  ProcessId program = open();
  ActorId worker = spawn(program, 1), sibling = spawn(program, 1);
  ActorId first = spawn(actor(worker).process, 1), second = spawn(actor(worker).process, 1);
  EXPECT_FALSE(is_alive(first));
  cluster_.apply(Lend{actor(worker).process, worker, true});
  answer_orders();
  EXPECT_TRUE(is_alive(first));
  EXPECT_FALSE(is_alive(second) || is_alive(sibling));
}

TEST_F(NestedWork, ARequestOfADetachedActorLeavesTheRecordOfItsEndedProgramUnchanged) {
  ProcessId program = open();
  auto spec = std::make_shared<ActorSpec>();
  spec->actor = actor_of(program, ++last_id_);
  spec->detached = true;
  cluster_.apply(Spawn{1, program, {spec}});
  answer_orders();
  JobId job = actor(spec->actor).job;
  cluster_.apply(JobEnd{0, job, "its driver exited"});
  answer_orders();

  ASSERT_TRUE(is_alive(spawn(actor(spec->actor).process, 1)));
  EXPECT_EQ(cluster_.core().job(job)->queue, "");
}

TEST_F(NestedWork, ALimitBlocksOnlyRequestsForItsResource) {
  set_queue({.limit = spec_of(0, 1).resources});
  spawn(open(), 0, 0.5);
  JobId blocked = cluster_.submit(spec_of(0, 1));
  cluster_.advance(1);
  EXPECT_TRUE(is_alive(spawn(open(), 1)));
  EXPECT_FALSE(is_alive(spawn(open(), 0, 0.5)));
  EXPECT_EQ(cluster_.wait_reason(blocked), WaitReason::queue_limit);
}

TEST_F(NestedWork, TheWaitingActorsOfAProgramKeepTheLimitForOnlyOneOfThem) {
  set_queue({.limit = spec_of(2, 1).resources});
  ProcessId program = open();
  for (int i = 0; i < 20; ++i) spawn(program, 0.5, 1);
  cluster_.advance(60'000);
  EXPECT_TRUE(is_alive(spawn(open(), 1)));
}

TEST_F(NestedWork, AnActorWithoutResourcesIsListedAndEndsAtTheTimeLimit) {
  ActorId early = spawn(open(), 0);
  set_queue({.max_time_limit = 60'000});
  ProcessId sweep = open();
  ActorId late = spawn(open(), 0), controller = spawn(sweep, 0), worker = spawn(sweep, 1);
  EXPECT_EQ(cluster_.core().listed_programs(cluster_.now).size(), 3U);
  for (int trial = 0; trial < 4; ++trial) {
    cluster_.advance(30'000);
    cluster_.apply(Renew{actor(worker).process, worker});
  }
  EXPECT_FALSE(is_alive(early) || is_alive(late));
  EXPECT_TRUE(is_alive(controller) && is_alive(worker));
}

}  // namespace
}  // namespace troupe::gcs::job_tests
