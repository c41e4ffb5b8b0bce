// The takeover of actors by another job, CPU lending, and fairness between jobs.
#include <gtest/gtest.h>

#include "script.h"

namespace troupe::gcs {
namespace {

TEST(TakeOver, TheNextIncarnationBelongsToTheNewJob) {
  std::string text = R"(> join n1 cpu=2
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> open_job old
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 2 job 1 process 1
> spawn 1: 1.1 cpu=1 detached shared; 1.2 cpu=1 detached; 1.3 shared
  persist actors 1.1
  persist actors 1.2
  persist actors 1.3
  reply 3 spawned 1.1 1.2 1.3
  start_job node=1 job=1
  place 1.1#1 node=1 process=2
  place 1.2#1 node=1 process=3
  place 1.3#1 node=1 process=4
> alive 1 1.1#1 2
  notify 1 1.1#1 alive at 2
> open_job new
  persist jobs 2
  reply 5 job 2 process 5
> take_over 5 1.2
  reply 6 error(invalid argument: cannot take over C 1.2: only a detached actor of a shared class can move to another program)
> take_over 5 1.3
  reply 7 error(invalid argument: cannot take over C 1.3: only a detached actor of a shared class can move to another program)
> take_over 5 1.1
  persist actors 1.1
  destroy 1.1#1 node=1
  notify 1 1.1#1 restarting error(cancelled: another build of its program took it over)
> take_over 5 1.1
> destroyed 1 1.1#1
  persist actors 1.1
  start_job node=1 job=2
  place 1.1#2 node=1 process=6
> alive 1 1.1#2 6
  persist actors 1.1
  reply 8 done actor 1.1
  reply 9 done actor 1.1
  notify 1 1.1#2 alive at 6
> take_over 5 1.1
  reply 12 done actor 1.1
)";
  EXPECT_EQ(script::run(text), text);
}

TEST(TakeOver, SucceedsAfterTheNewDriverHasExited) {
  ControlStore core;
  std::string text = script::run(core, R"(> join n1 cpu=1
> open_job old
> spawn 1: 1.1 cpu=1 detached shared
> alive 1 1.1#1 2
> open_job new
> take_over 3 1.1
> driver_gone 2
> driver_gone 1
> destroyed 1 1.1#1
> alive 1 1.1#2 4
)");
  EXPECT_EQ(text.find("BROKEN"), text.npos) << text;
  EXPECT_EQ(core.actor(parse_actor_id("1.1"))->job.value, 2u) << text;
  EXPECT_EQ(core.actor(parse_actor_id("1.1"))->phase, ActorPhase::alive) << text;
}

// A function waits for an actor that needs the only CPU.
TEST(CpuLending, AWaitingFunctionLendsItsCpu) {
  ControlStore core;
  std::string text = script::run(core, R"(> join n1 cpu=1
> open_job j
> spawn 1: 1.1 cpu=1
> alive 1 1.1#1 2
> spawn 2: 2.1 cpu=1
> lend 2 1.1
> alive 1 2.1#1 3
> lend 2 1.1 back
> spawn 1: 1.2 cpu=1
)");
  EXPECT_EQ(text.find("BROKEN"), text.npos) << text;
  EXPECT_EQ(core.actor(parse_actor_id("2.1"))->phase, ActorPhase::alive) << "it runs on the lent one";
  EXPECT_EQ(core.actor(parse_actor_id("1.2"))->phase, ActorPhase::pending) << "the node is short of one";
  text = script::run(core, R"(> failed 1 2.1#1
> destroyed 1 2.1#1
)");
  EXPECT_EQ(text.find("BROKEN"), text.npos) << text;
  EXPECT_EQ(core.actor(parse_actor_id("1.2"))->phase, ActorPhase::pending)
      << "the first one has its own back";
}

TEST(JobFairness, AJobYieldsToAJobWithFewerResources) {
  ControlStore core;
  script::run(core, R"(> join n1 cpu=3
> open_job greedy
> spawn 1: 1.1 cpu=1; 1.2 cpu=1; 1.3 cpu=1; 1.4 cpu=1
> open_job late
)");
  EXPECT_TRUE(core.wanted_workers({1}).empty()) << "nobody else waits";
  script::run(core, "> spawn 5: 5.1 cpu=1\n");
  EXPECT_EQ(core.wanted_workers({1}).size(), 3U);
  EXPECT_TRUE(core.wanted_workers({5}).empty());
  script::run(core, R"(> kill 1.1
> destroyed 1 1.1#1
> kill 1.4
> destroyed 1 1.4#1
> spawn 5: 5.2 cpu=1
)");
  EXPECT_EQ(core.actor(parse_actor_id("5.1"))->phase, ActorPhase::starting);
  EXPECT_TRUE(core.wanted_workers({1}).empty()) << "two and one is fair";
}

// Otherwise, the node would try to reconnect to its head forever.
TEST(Shutdown, ANodeThatJoinsDuringShutdownIsShutDown) {
  ControlStore core;
  script::run(core, "> join n1 cpu=1\n> shutdown\n");
  std::string text = script::run(core, "> join n2 cpu=1\n");
  EXPECT_NE(text.find("shutdown node=2"), text.npos) << text;
  EXPECT_EQ(text.find("BROKEN"), text.npos) << text;
}

}  // namespace
}  // namespace troupe::gcs
