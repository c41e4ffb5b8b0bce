// Heads that start on records which refer to what is not there: each is told, and the rest works.
#include <gtest/gtest.h>

#include "disk.h"
#include "script.h"

namespace troupe::gcs {
namespace {

class DanglingRecords : public ::testing::Test {
 protected:
  // A cluster of two nodes and one job, its actors placed.
  explicit DanglingRecords(
      const char* actors =
          "spawn 1: 1.1 cpu=1 on=n1 restarts=1; 1.2 cpu=1 on=n1; 1.3 cpu=1 on=n2 detached name=x") {
    ControlStore first;
    RequestId request = 0;
    for (const char* line : {"join n1 cpu=2 pid=7", "join n2 cpu=4 pid=8", "open_job j", actors}) {
      Actions out;
      first.begin_turn(request + 1);
      first.apply(script::parse(line, ++request), 0, out);
      disk_.write(first, out);
    }
    snapshot_ = disk_.snapshot();
  }

  StoredActor& stored(const char* id) {
    for (StoredActor& actor : snapshot_.actors) {
      if (actor.spec->actor == parse_actor_id(id)) return actor;
    }
    throw std::invalid_argument(id);
  }
  void forget_node(std::uint64_t id) {
    std::erase_if(snapshot_.nodes, [&](const StoredNode& node) { return node.id.value == id; });
  }
  template <class Change>
  void change_spec(const char* id, Change&& change) {
    auto spec = std::make_shared<ActorSpec>(*stored(id).spec);
    change(*spec);
    stored(id).spec = spec;
  }

  // What the head tells, one a line.
  std::string restart() {
    Actions out;
    std::string told;
    for (const Dangling& one : core_.restore(snapshot_, 1'000, out)) {
      told += to_string(one.actor) + ": " + one.wrong + "; " + one.outcome + "\n";
      if (one.set_aside) set_aside_.push_back(one.actor);
    }
    disk_.write(core_, out);
    EXPECT_EQ(core_.check(), "");
    return told;
  }
  const ActorRecord* actor(const char* id) const { return core_.actor(parse_actor_id(id)); }
  ActorPhase phase(const char* id) const { return actor(id)->phase; }
  std::string cause(const char* id) const { return actor(id)->failure->message; }

  Disk disk_;
  Snapshot snapshot_;
  ControlStore core_;
  std::vector<ActorId> set_aside_;
};

TEST_F(DanglingRecords, OfASoundStoreNothingIsTold) {
  EXPECT_EQ(restart(), "");
  EXPECT_EQ(phase("1.1"), ActorPhase::starting);
}

TEST_F(DanglingRecords, ALivingActorOfAnUnknownJobIsSetAside) {
  stored("1.1").job = {9};
  EXPECT_EQ(restart(), "1.1: its job 9 is not known; its record was moved to the quarantine\n");
  EXPECT_EQ(set_aside_, std::vector{parse_actor_id("1.1")});
  EXPECT_EQ(actor("1.1"), nullptr);
  EXPECT_EQ(phase("1.2"), ActorPhase::starting);
  // What it held is free, and no process of it may stay.
  std::string back = R"(> join n1 cpu=2 pid=7 was=1
  reply 1 node 1 n1
  start_job node=1 job=1
  place 1.2#1 node=1 process=3
> alive 1 1.1#1 2
  destroy 1.1#1 node=1
> find x
  reply 3 1.3#1 starting
> open_job k
  persist counters 1
  persist counters 2
  persist jobs 1001
  reply 4 job 1001 process 1001
)";
  EXPECT_EQ(script::run(core_, back), back);
}

TEST_F(DanglingRecords, AnAgentEndsTheWorkersOfAnUnknownJob) {
  snapshot_.jobs.clear();
  std::string why = "its job 1 is not known; its record was moved to the quarantine\n";
  EXPECT_EQ(restart(), "1.1: " + why + "1.2: " + why + "1.3: " + why);
  EXPECT_EQ(core_.named("x"), ActorId{});  // free
  NodeInfo node{"n1", "n1", 7, "", {}};
  Actions out;
  core_.apply(NodeJoin{1, node, {JobId{1}}, NodeId{1}}, 2'000, out);
  ASSERT_EQ(out.size(), 2u);
  EXPECT_EQ(print(out[1]), "end_job node=1 job=1");
}

// Records of jobs may be dropped before those of their dead actors.
TEST_F(DanglingRecords, ADeadActorOfAForgottenJobIsNothingToTell) {
  stored("1.1").phase = ActorPhase::dead;
  stored("1.1").node = {};
  stored("1.1").process = {};
  stored("1.1").job = {9};
  EXPECT_EQ(restart(), "");
  EXPECT_EQ(phase("1.1"), ActorPhase::dead);
}

TEST_F(DanglingRecords, ALeaseOnAnUnknownNodeIsALostProcess) {
  forget_node(1);
  EXPECT_EQ(restart(),
            "1.1: its node 1 is not known; its process is considered lost, so it is being restarted\n"
            "1.2: its node 1 is not known; its process is considered lost, so it was terminated\n");
  EXPECT_EQ(phase("1.1"), ActorPhase::restarting);
  EXPECT_EQ(cause("1.1"), "its process was lost when the head restarted: its node 1 is not known");
  EXPECT_EQ(phase("1.2"), ActorPhase::dead);
  EXPECT_EQ(cause("1.2"), cause("1.1"));
  EXPECT_EQ(actor("1.1")->restarts, 1u);
  // A node that joins does not get the number of the one that is not known.
  std::string back = R"(> join n2 cpu=4 pid=8 was=2
  reply 1 node 2 n2
  start_job node=2 job=1
  place 1.3#1 node=2 process=4
> join n1 cpu=2 pid=7
  persist counters 0
  persist nodes 1001
  reply 2 node 1001 n1
  persist counters 2
  persist actors 1.1
  start_job node=1001 job=1
  place 1.1#2 node=1001 process=1001
)";
  EXPECT_EQ(script::run(core_, back), back);
}

// It holds nothing there any more, or would for ever wait for its end.
TEST_F(DanglingRecords, AnActorThatWaitsForItsOldProcessOnAnUnknownNodeGoesOn) {
  stored("1.1").phase = ActorPhase::restarting;
  forget_node(1);
  EXPECT_NE(restart().find("1.1: its node 1 is not known; its lease was dropped\n"), std::string::npos);
  EXPECT_EQ(phase("1.1"), ActorPhase::restarting);
  EXPECT_TRUE(core_.placement().waits(parse_actor_id("1.1")));
}

TEST_F(DanglingRecords, ALeaseThatItsNodeCannotHoldIsALostProcess) {
  stored("1.2").gpus = {3};
  EXPECT_EQ(restart(),
            "1.2: its resources are not available on its node n1; its process is considered lost, so it was "
            "terminated\n");
}

TEST_F(DanglingRecords, AProcessOfAnotherActorIsALostProcess) {
  stored("1.2").process = stored("1.1").process;
  EXPECT_EQ(restart(),
            "1.2: its process 2 belongs to another actor or job; its process is considered lost, so it was "
            "terminated\n");
}

TEST_F(DanglingRecords, AnUnknownOwnerEndsTheActor) {
  change_spec("1.2", [](ActorSpec& spec) { spec.owner = parse_actor_id("5.9"); });
  EXPECT_EQ(restart(), "1.2: its owner 5.9 is not known; it was terminated\n");
  EXPECT_EQ(phase("1.2"), ActorPhase::dead);
  EXPECT_EQ(cause("1.2"), "its owner 5.9 is not known after the head restarted");
  EXPECT_EQ(phase("1.1"), ActorPhase::starting);
}

TEST_F(DanglingRecords, AnOwnerThatDoesNotRunEndsTheActor) {
  change_spec("1.2", [](ActorSpec& spec) { spec.owner = parse_actor_id("1.1"); });
  stored("1.1").phase = ActorPhase::restarting;
  EXPECT_EQ(restart(), "1.2: its owner 1.1 is not running; it was terminated\n");
  EXPECT_EQ(phase("1.2"), ActorPhase::dead);
}

TEST_F(DanglingRecords, ALeaseOnADeadNodeIsALostProcess) {
  snapshot_.nodes[1].alive = false;
  EXPECT_EQ(restart(), "1.3: its node n2 was lost; its process is considered lost, so it was terminated\n");
}

// Its children belonged to the incarnation that is lost.
TEST_F(DanglingRecords, WhatALostProcessOwnedEnds) {
  change_spec("1.3", [](ActorSpec& spec) {
    spec.detached = false;
    spec.owner = parse_actor_id("1.1");
  });
  forget_node(1);
  restart();
  EXPECT_EQ(phase("1.3"), ActorPhase::dead);
  EXPECT_EQ(cause("1.3"), "its owner 1.1 exited");
}

// A worker of light actors that hosts none any more leaves no trace in the store, but may own some.
TEST_F(DanglingRecords, AnUnknownSpawnerIsNothingToTell) {
  change_spec("1.2", [](ActorSpec& spec) { spec.actor = parse_actor_id("8.1"); });
  EXPECT_EQ(restart(), "");
  EXPECT_EQ(phase("8.1"), ActorPhase::dead);
  EXPECT_EQ(cause("8.1"), "process 8, which spawned it, is not known after the head restarted");
}

TEST_F(DanglingRecords, OfTwoWithOneNameTheFirstKeepsIt) {
  change_spec("1.1", [](ActorSpec& spec) { spec.name = "x"; });
  EXPECT_EQ(restart(), "1.3: its name x belongs to actor 1.1; it was terminated\n");
  EXPECT_EQ(core_.named("x"), parse_actor_id("1.1"));
  EXPECT_EQ(phase("1.3"), ActorPhase::dead);
  EXPECT_EQ(cause("1.3"), "its name x belongs to actor 1.1 after the head restarted");
  // Its process ends, and its end does not free the name.
  std::string back = R"(> join n2 cpu=4 pid=8 was=2
  reply 1 node 2 n2
  end_job node=2 job=1
> job_ended_on 2 1
  persist actors 1.3
> find x
  reply 3 1.1#1 starting
)";
  EXPECT_EQ(script::run(core_, back), back);
}

// It does not keep the name from the other.
TEST_F(DanglingRecords, ANameGoesToTheOneThatLives) {
  change_spec("1.2", [](ActorSpec& spec) { spec.name = "x"; });
  forget_node(1);
  restart();
  EXPECT_EQ(phase("1.2"), ActorPhase::dead);
  EXPECT_EQ(core_.named("x"), parse_actor_id("1.3"));
  EXPECT_EQ(phase("1.3"), ActorPhase::starting);
}

}  // namespace
}  // namespace troupe::gcs
