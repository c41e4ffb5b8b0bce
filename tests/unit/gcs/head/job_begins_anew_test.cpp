// A detached actor may come to a node where the rest of its job is just being killed, the parent of its
// workers included.
#include "cluster_fixture.h"
#include "gcs/head/head_server.h"

namespace troupe::gcs {
namespace {

class JobBeginsAnewTest : public ClusterTest {
 public:
  ~JobBeginsAnewTest() noexcept override {}  // its members' may throw, gtest's must not

 protected:
  // The driver is gone, its job is being ended on the node, and the detached actor has just been given what
  // another job held there.
  void SetUp() override {
    start();
    node_ = joined("n1", 4);
    other_ = opened();
    spawn(*other_, {{1, 4, false}}).wait(scope_);
    auto driver = opened();
    job_ = driver->job;
    detached_ = actor_of(driver->process, 2);
    spawn(*driver, {{1}, {2, 4, false, "", 5, true}}).wait(scope_);
    settle();
    node_->log.hold_end_job = true;
    driver = nullptr;
    settle();
    ASSERT_EQ(node_->log.calls.back(), "endJob " + to_string(job_));
    calls_ = node_->log.calls.size();
    kill(actor_of(other_->process, 1));
    ASSERT_EQ(head_->core().actor(detached_)->phase, ActorPhase::starting);
  }
  void kill(ActorId actor) {
    auto kill = other_->hold().killRequest();
    kill.setActor(actor.value);
    kill.setNoRestart(true);
    kill.send().ignoreResult().wait(scope_);
    settle();
  }
  bool was_placed(ActorId actor) const {
    for (const Placed& placed : node_->log.placed) {
      if (placed.actor == actor) return true;
    }
    return false;
  }

  kj::Own<Node> node_;
  kj::Own<Driver> other_;
  JobId job_;
  ActorId detached_;
  std::size_t calls_ = 0;
};

TEST_F(JobBeginsAnewTest, WhenItHasEndedThere) {
  EXPECT_FALSE(was_placed(detached_));
  node_->log.held[0]->fulfill();
  settle();
  ASSERT_EQ(node_->log.calls.size(), calls_ + 3);  // the other job's actor was destroyed
  EXPECT_EQ(node_->log.calls[calls_ + 1], "startJob " + to_string(job_));
  EXPECT_EQ(node_->log.calls[calls_ + 2], "place " + to_string(detached_));
  EXPECT_EQ(head_->core().actor(detached_)->phase, ActorPhase::starting);
  EXPECT_EQ(head_->core().check(), "");
}

TEST_F(JobBeginsAnewTest, NotWithWhatWasKilledBefore) {
  kill(detached_);
  for (std::size_t i = 0; i < node_->log.held.size(); ++i) {
    node_->log.held[i]->fulfill();
    settle();
  }
  EXPECT_FALSE(was_placed(detached_));
  EXPECT_EQ(head_->core().placement().live(node_->id), 0u);
  EXPECT_EQ(head_->core().check(), "");
}

// A process that hangs in the kernel cannot be killed.
TEST_F(JobBeginsAnewTest, ElsewhereIfItDoesNotEndThere) {
  auto other = joined("n2", 4, 2);
  for (int i = 0; i < 1000 && other->log.placed.empty(); ++i) {
    advance(250 * kj::MILLISECONDS);
    node_->hold().heartbeatRequest().send().wait(scope_);
    other->hold().heartbeatRequest().send().wait(scope_);
  }
  ASSERT_EQ(other->log.placed.size(), 1u);
  EXPECT_EQ(other->log.placed[0].actor, detached_);
  EXPECT_FALSE(was_placed(detached_));
  EXPECT_EQ(head_->core().check(), "");
}

}  // namespace
}  // namespace troupe::gcs
