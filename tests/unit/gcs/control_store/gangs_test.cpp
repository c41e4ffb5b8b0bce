// Gangs, whose bundles are reserved all together or not at all.
#include <gtest/gtest.h>

#include "script.h"

namespace troupe::gcs {
namespace {

void expect_gang_transcript(const std::string& text) { EXPECT_EQ(script::run(text), text); }

TEST(ControlStoreGangs, AGangGetsAllBundlesOrWaits) {
  expect_gang_transcript(R"(> join n1 cpu=2 gpu=2
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> join n2 cpu=2 gpu=2
  persist nodes 2
  reply 2 node 2 n2
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 3 job 1 process 1
> gang 1 1.1 bundles=3 gpu=1
  persist gangs 1.1
  persist gangs 1.1
  reply 4 gang 1.1 placed on n2,n2,n1
> gang 1 1.2 bundles=2 gpu=1
  persist gangs 1.2
  reply 5 gang 1.2 waiting
> await_gang 1 1.2
> spawn 1: 1.3 gang=1.1 bundle=2; 1.4 gang=1.2 gpu=1
  persist actors 1.3
  persist actors 1.4
  reply 7 spawned 1.3 1.4
  start_job node=1 job=1
  place 1.3#1 node=1 process=2 gpus=0
> remove_gang 1.1
  persist gangs 1.1
  reply 8 done gang 1.1
  destroy 1.3#1 node=1
  persist actors 1.3
  notify 1 1.3#1 dead error(cancelled: its gang was removed)
> destroyed 1 1.3#1
  persist actors 1.3
  persist gangs 1.1
  persist gangs 1.2
  reply 6 gang 1.2 placed on n1,n1
  persist actors 1.4
  place 1.4#1 node=1 process=3 gpus=0
)");
}

TEST(ControlStoreGangs, AGangAndAnActorCannotShareAnId) {
  std::string transcript = script::run(R"(> join n1 cpu=2
> open_job train
> gang 1 1.1 bundles=1 cpu=1
> spawn 1: 1.1 cpu=1; 1.2 cpu=1
> gang 1 1.2 bundles=1 cpu=1
)");
  EXPECT_NE(transcript.find("actor ID 1.1 is taken by a gang"), std::string::npos) << transcript;
  EXPECT_NE(transcript.find("the gang ID is taken by an actor"), std::string::npos) << transcript;
}

TEST(ControlStoreGangs, AGangThatLosesANodeMovesAsAWhole) {
  expect_gang_transcript(R"(> join n1 gpu=1
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> join n2 gpu=1
  persist nodes 2
  reply 2 node 2 n2
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 3 job 1 process 1
> gang 1 1.1 bundles=2 gpu=1 strict_spread
  persist gangs 1.1
  persist gangs 1.1
  reply 4 gang 1.1 placed on n1,n2
> spawn 1: 1.2 gang=1.1 bundle=0 restarts=1; 1.3 gang=1.1 bundle=1 restarts=1
  persist actors 1.2
  persist actors 1.3
  reply 5 spawned 1.2 1.3
  start_job node=1 job=1
  place 1.2#1 node=1 process=2 gpus=0
  start_job node=2 job=1
  place 1.3#1 node=2 process=3 gpus=0
> alive 1 1.2#1 2
  notify 1 1.2#1 alive at 2
> alive 2 1.3#1 3
  notify 1 1.3#1 alive at 3
> lost 2
  persist nodes 2
  gone node=2
  persist actors 1.3
  notify 1 1.3#1 restarting error(actor died: node n2 was lost: connection ended)
  destroy 1.2#1 node=1
  persist actors 1.2
  notify 1 1.2#1 restarting error(actor died: it was evicted: node n2 was lost)
> destroyed 1 1.2#1
  persist actors 1.2
  persist gangs 1.1
> join n3 gpu=1
  persist nodes 3
  reply 10 node 3 n3
  persist gangs 1.1
  persist actors 1.3
  start_job node=3 job=1
  place 1.3#2 node=3 process=4 gpus=0
  persist actors 1.2
  place 1.2#2 node=1 process=5 gpus=0
)");
}

TEST(ControlStoreGangs, APreemptedGangIsWarnedAndRescheduled) {
  expect_gang_transcript(R"(> join n1 gpu=2
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 2 job 1 process 1
> gang 1 1.1 bundles=2 gpu=1 preemptible notice=1000
  persist gangs 1.1
  persist gangs 1.1
  reply 3 gang 1.1 placed on n1,n1
> spawn 1: 1.2 gang=1.1 bundle=0 restarts=-1; 1.3 gang=1.1 bundle=1 restarts=-1
  persist actors 1.2
  persist actors 1.3
  reply 4 spawned 1.2 1.3
  start_job node=1 job=1
  place 1.2#1 node=1 process=2 gpus=0
  place 1.3#1 node=1 process=3 gpus=1
> alive 1 1.2#1 2
  notify 1 1.2#1 alive at 2
> alive 1 1.3#1 3
  notify 1 1.3#1 alive at 3
> gang 1 1.4 bundles=1 gpu=2 priority=1
  persist gangs 1.4
  warn process=2 in=1000
  warn process=3 in=1000
  reply 7 gang 1.4 waiting
> ready 2
  destroy 1.2#1 node=1
  persist actors 1.2
  notify 1 1.2#1 restarting error(actor died: it was evicted: preempted by job 1)
> destroyed 1 1.2#1
  persist actors 1.2
> at 1000
> tick
  destroy 1.3#1 node=1
  persist actors 1.3
  notify 1 1.3#1 restarting error(actor died: it was evicted: preempted by job 1)
> destroyed 1 1.3#1
  persist actors 1.3
  persist gangs 1.1
  persist gangs 1.4
> remove_gang 1.4
  persist gangs 1.4
  persist gangs 1.4
  reply 12 done gang 1.4
  persist gangs 1.1
  persist actors 1.2
  place 1.2#2 node=1 process=4 gpus=0
  persist actors 1.3
  place 1.3#2 node=1 process=5 gpus=1
)");
}

TEST(ControlStoreGangs, AnInfeasibleGangBlocksNoOtherGang) {
  expect_gang_transcript(R"(> join n1 gpu=2
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 2 job 1 process 1
> gang 1 1.1 bundles=1 gpu=4
  persist gangs 1.1
  reply 3 gang 1.1 waiting error(infeasible: no node in the cluster can ever fit gpu 4)
> await_gang 1 1.1
  reply 4 gang 1.1 waiting error(infeasible: no node in the cluster can ever fit gpu 4)
> gang 1 1.2 bundles=1 gpu=2
  persist gangs 1.2
  persist gangs 1.2
  reply 5 gang 1.2 placed on n1
> join n2 gpu=4
  persist nodes 2
  reply 6 node 2 n2
  persist gangs 1.1
)");
}

TEST(ControlStoreGangs, AGangTerminatesWithItsOwnerUnlessDetached) {
  expect_gang_transcript(R"(> join n1 cpu=4
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 2 job 1 process 1
> spawn 1: 1.1
  persist actors 1.1
  reply 3 spawned 1.1
  start_job node=1 job=1
  place 1.1#1 node=1 process=2
> alive 1 1.1#1 2
  notify 1 1.1#1 alive at 2
> gang 2 2.1 bundles=1 cpu=1 owner=1.1
  persist gangs 2.1
  persist gangs 2.1
  reply 5 gang 2.1 placed on n1
> gang 2 2.2 bundles=1 cpu=1 owner=1.1 detached name=kept
  persist gangs 2.2
  persist gangs 2.2
  reply 6 gang 2.2 placed on n1
> gang 1 1.2 bundles=1 cpu=1 name=kept get_or_create
  reply 7 gang 2.2 placed on n1
> kill 1.1
  persist gangs 2.1
  persist gangs 2.1
  destroy 1.1#1 node=1
  persist actors 1.1
  notify 1 1.1#1 dead error(cancelled: it was killed)
  reply 8 done actor 1.1
> end_job 1
  persist jobs 1
  end_job node=1 job=1
  persist gangs 2.2
  persist gangs 2.2
  reply 9 done job 1
)");
}

TEST(ControlStoreGangs, RequestsBeyondAJobsBundlesWaitInItsQueue) {
  expect_gang_transcript(R"(> join n1 cpu=2
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 2 job 1 process 1
> gang 1 1.1 bundles=1 cpu=1
  persist gangs 1.1
  persist gangs 1.1
  reply 3 gang 1.1 placed on n1
> gang 1 1.2 bundles=1 cpu=1
  persist gangs 1.2
  persist gangs 1.2
  reply 4 gang 1.2 placed on n1
> gang 1 1.3 bundles=1 cpu=1 priority=1
  persist gangs 1.3
  reply 5 gang 1.3 waiting
> spawn 1: 1.4 gang=1.1 elsewhere cpu=1; 1.5 gang=1.1 elsewhere cpu=1
  persist actors 1.4
  persist actors 1.5
  reply 6 spawned 1.4 1.5
  start_job node=1 job=1
  place 1.4#1 node=1 process=2
> remove_gang 1.2
  persist gangs 1.2
  persist gangs 1.2
  reply 7 done gang 1.2
  persist gangs 1.3
> remove_gang 1.3
  persist gangs 1.3
  persist gangs 1.3
  reply 8 done gang 1.3
  persist actors 1.5
  place 1.5#1 node=1 process=3
> kill 1.5
  destroy 1.5#1 node=1
  persist actors 1.5
  notify 1 1.5#1 dead error(cancelled: it was killed)
  reply 9 done actor 1.5
> destroyed 1 1.5#1
  persist actors 1.5
)");
}

TEST(ControlStoreGangs, ADrainedNodeEventuallyBecomesEmpty) {
  expect_gang_transcript(R"(> join n1 cpu=4
  persist counters 0
  persist nodes 1
  reply 1 node 1 n1
> join n2 cpu=4
  persist nodes 2
  reply 2 node 2 n2
> open_job train
  persist counters 1
  persist counters 2
  persist jobs 1
  reply 3 job 1 process 1
> gang 1 1.1 bundles=1 cpu=4
  persist gangs 1.1
  persist gangs 1.1
  reply 4 gang 1.1 placed on n1
> spawn 1: 1.2 gang=1.1 restarts=-1; 1.3 cpu=1 restarts=-1; 1.4 cpu=1; 1.5 cpu=1; 1.6 cpu=1
  persist actors 1.2
  persist actors 1.3
  persist actors 1.4
  persist actors 1.5
  persist actors 1.6
  reply 5 spawned 1.2 1.3 1.4 1.5 1.6
  start_job node=1 job=1
  place 1.2#1 node=1 process=2
  start_job node=2 job=1
  place 1.3#1 node=2 process=3
  place 1.4#1 node=2 process=4
  place 1.5#1 node=2 process=5
  place 1.6#1 node=2 process=6
> alive 1 1.2#1 2
  notify 1 1.2#1 alive at 2
> drain n1 in=500
  warn process=2 in=500
  reply 7 done node n1
> ready 2
  destroy 1.2#1 node=1
  persist actors 1.2
  notify 1 1.2#1 restarting error(actor died: it was evicted: node n1 is being drained)
> destroyed 1 1.2#1
  persist actors 1.2
  persist gangs 1.1
> at 500
> tick
)");
}

}  // namespace
}  // namespace troupe::gcs
