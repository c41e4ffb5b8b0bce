// A head that restarts goes on counting an actor's failures.
#include <gtest/gtest.h>

#include "disk.h"
#include "script.h"

namespace troupe::gcs {
namespace {

class RestartHistories : public ::testing::Test {
 protected:
  RestartHistories() : core_(std::make_unique<ControlStore>()) {
    apply(0, "join n1 cpu=1 pid=7");
    apply(0, "open_job j");
  }
  void apply(Time now, const std::string& line) {
    Actions out;
    core_->begin_turn(++turn_);
    core_->apply(script::parse(line, ++request_), now, out);
    EXPECT_EQ(core_->check(), "");
    disk_.write(*core_, out);
  }
  // The head is killed, another starts, and the first node comes back.
  void restart_head(Time now) {
    core_ = std::make_unique<ControlStore>();
    Actions out;
    core_->begin_turn(++turn_);
    EXPECT_TRUE(core_->restore(disk_.snapshot(), now, out).empty());
    disk_.write(*core_, out);
    apply(now, "join n1 cpu=1 pid=7 was=1");
  }
  void spawn(const std::string& how) { apply(0, "spawn 1: 1.1 detached light " + how); }
  // It is reported alive, and then failed.
  void fail(Time alive_at, Time failed_at) {
    apply(alive_at, "tick");
    std::string node = std::to_string(actor().node.value);
    std::string incarnation = "1.1#" + std::to_string(actor().incarnation);
    ASSERT_EQ(actor().phase, ActorPhase::starting) << "at " << alive_at;
    apply(alive_at, "alive " + node + " " + incarnation + " " + std::to_string(actor().process.value));
    apply(failed_at, "failed " + node + " " + incarnation);
  }
  const ActorRecord& actor() const { return *core_->actor(parse_actor_id("1.1")); }

  std::unique_ptr<ControlStore> core_;
  Disk disk_;
  Turn turn_ = 0;
  RequestId request_ = 0;
};

TEST_F(RestartHistories, AThirdFailureWithinTheWindowIsTheLast) {
  spawn("restarts=2 within=60000");
  fail(1'000, 2'000);
  fail(3'000, 4'000);
  restart_head(20'000);
  fail(21'000, 61'999);
  EXPECT_EQ(actor().phase, ActorPhase::dead);
}

TEST_F(RestartHistories, AThirdFailureAfterTheWindowIsNot) {
  spawn("restarts=2 within=60000");
  fail(1'000, 2'000);
  fail(3'000, 4'000);
  restart_head(20'000);
  fail(21'000, 62'000);
  EXPECT_NE(actor().phase, ActorPhase::dead);
  // The second and the third fill it.
  fail(63'000, 63'500);
  EXPECT_EQ(actor().phase, ActorPhase::dead);
}

// What seems to lie ahead counts as if it were now: neither forgotten, nor held against it for ever.
TEST_F(RestartHistories, AClockThatWentBackKeepsTheWindow) {
  Time ahead = 1'000'000;
  for (Time last : {64'999, 65'000}) {
    SCOPED_TRACE(last);
    core_ = std::make_unique<ControlStore>();
    disk_ = {};
    apply(0, "join n1 cpu=1 pid=7");
    apply(0, "open_job j");
    spawn("restarts=2 within=60000");
    fail(ahead + 1'000, ahead + 2'000);
    fail(ahead + 3'000, ahead + 4'000);
    restart_head(5'000);
    fail(6'000, last);
    EXPECT_EQ(actor().phase == ActorPhase::dead, last == 64'999);
  }
}

TEST_F(RestartHistories, TheBackOffGoesOnDoubling) {
  spawn("restarts=-1");
  fail(1'000, 1'000);
  fail(1'000, 1'000);  // begins anew at 1'100
  fail(1'100, 1'100);  // at 1'300
  fail(1'300, 1'300);  // at 1'700
  restart_head(1'500);
  EXPECT_EQ(actor().phase, ActorPhase::restarting);  // not at once
  EXPECT_EQ(core_->wake_at(), Time{1'700});
  fail(1'700, 1'700);
  EXPECT_EQ(actor().wake_at, Time{2'500});
  restart_head(3'000);  // long past
  EXPECT_EQ(actor().phase, ActorPhase::starting);
}

// When an actor came alive is not written; that it has not failed for long is.
TEST_F(RestartHistories, OneThatWasSteadyBeginsAnew) {
  spawn("restarts=-1");
  fail(1'000, 1'000);
  fail(1'000, 1'000);
  fail(1'100, 1'100);
  apply(1'300, "tick");
  ASSERT_EQ(actor().phase, ActorPhase::starting);
  restart_head(40'000);
  fail(41'000, 42'000);
  EXPECT_EQ(actor().history.strikes, 1u);
  EXPECT_EQ(actor().phase, ActorPhase::starting);
}

TEST_F(RestartHistories, TheNodeWhereItFailedTwiceIsAvoided) {
  spawn("restarts=-1 cpu=1");
  fail(1'000, 1'000);
  fail(1'000, 1'000);
  restart_head(1'050);
  EXPECT_EQ(actor().phase, ActorPhase::restarting);
  apply(1'060, "join n2 cpu=1 pid=8");
  apply(1'100, "tick");
  ASSERT_EQ(actor().phase, ActorPhase::starting);
  EXPECT_EQ(core_->node(actor().node)->info.name, "n2");
}

TEST_F(RestartHistories, EveryNodeGetsItsTurn) {
  spawn("restarts=-1 cpu=1");
  for (const char* node : {"n2", "n3", "n4"}) apply(1'000, std::string("join ") + node + " cpu=1 pid=8");
  std::string tried;
  for (Time now = 100'000; now <= 700'000; now += 100'000) {
    apply(now, "tick");
    tried += core_->node(actor().node)->info.name + " ";
    fail(now, now);
  }
  EXPECT_EQ(tried, "n1 n1 n2 n3 n4 n1 n2 ");
}

}  // namespace
}  // namespace troupe::gcs
