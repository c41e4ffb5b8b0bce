// With which head drivers and nodes stay, at simulated time.
#include <gtest/gtest.h>

#include "runtime/agent/node_agent.h"
#include "runtime/lane/lane.h"
#include "runtime/process/driver_session.h"
#include "runtime/process/participant.h"
#include "tests/sim/fake_head.h"
#include "tests/sim/folder.h"
#include "tests/sim/sim_process.h"

namespace troupe::sim {
namespace {

class Base : public ::testing::Test {
 public:
  ~Base() noexcept override {}  // its members' may throw, gtest's must not

 protected:
  void pass(Micros time) {
    Micros until = time_.now() + time;
    time_.settle();
    while (time_.step(until)) {
    }
  }

  VirtualTime time_;
  SimProcess process_{time_, [](const std::string&) {}};
  FakeHeads heads_;
};

class OfDriver : public Base {
 public:
  ~OfDriver() noexcept override {}

 protected:
  void SetUp() override {
    LaneOptions lane;
    lane.ring = [] {};
    participant_.lanes().push_back(std::make_unique<Lane>(lane, participant_));
    Participant::Outside outside;
    outside.connect = [](const Endpoint&, const LinkIdentity&, Lane&) -> kj::Promise<kj::Own<OpenedLink>> {
      return kj::NEVER_DONE;
    };
    participant_.start(process_, LinkIdentity(), std::move(outside));
    session_ = std::make_unique<DriverSession>(
        process_, participant_.plane(),
        DriverSession::Hooks{[this] { return heads_.connect(); }, [](wire::JobInfo::Builder) {},
                             [this] { return participant_.plane().client(); }, [](JobId, ProcessId) {}});
    heads_.serves();
    process_.spawn("entering", session_->enter());
    pass(kSecond);
    heads_.dies();
  }
  void TearDown() override {
    session_ = nullptr;
    participant_.lanes().front()->stop("the test is over");
    participant_.stop();
    participant_.lanes().clear();
    heads_.end();
  }

  Participant participant_;
  std::unique_ptr<DriverSession> session_;
};

class OfNode : public Base {
 public:
  ~OfNode() noexcept override {}

 protected:
  void SetUp() override {
    NodeAgent::Options options(*Token::parse(std::string(64, 'a')));
    options.name = "n1";
    options.resources = Resources();
    options.state = sim_folder() + "/head_change";
    options.launcher = "/none";
    options.host_id = "host-n1";
    options.pid = 10'000'000;
    options.reconnect = [this] { return heads_.connect(); };
    options.starter = [this](SpawnOptions, Starter::Callbacks) -> Result<std::unique_ptr<Starter>> {
      ++starters_;
      return std::unique_ptr<Starter>(std::make_unique<Unkillable>());
    };
    agent_ = kj::heap<NodeAgent>(static_cast<Executor&>(process_), kj::mv(options));
    heads_.serves();
    process_.spawn("joining", heads_.connect().then([this](kj::Own<RpcConnection> head) {
      return agent_->join(kj::mv(head));
    }));
    pass(kSecond);
    heads_.dies();
  }
  void TearDown() override {
    agent_ = nullptr;
    heads_.end();
  }
  // An actor of the job, in a process of its own.
  void place(FakeHead& head, std::uint64_t job) {
    auto& agent = KJ_ASSERT_NONNULL(head.agent);
    auto start = agent.startJobRequest();
    start.initInfo().setJob(job);
    process_.spawn("starting a job", start.send().ignoreResult());
    auto place = agent.placeRequest();
    auto one = place.initPlacements(1)[0];
    one.initSpec().setActor(job);
    one.setIncarnation(1);
    one.setJob(job);
    one.setProcess(job);
    process_.spawn("placing an actor", place.send().ignoreResult());
    pass(kSecond);
  }

  // The parent of workers that hangs in the kernel.
  class Unkillable final : public Starter {
   public:
    Result<Ends> launch(std::uint64_t, const WorkerStart&) override {
      return Error(ErrorKind::internal, "it was never ready");
    }
    void kill(pid_t) override {}
    void end() override {}
    void kill_parent() override {}
    void drain() override {}
    kj::Promise<int> kill_orphan(pid_t) override { return kj::NEVER_DONE; }
  };

  kj::Own<NodeAgent> agent_;
  int starters_ = 0;
};

template <class T>
class HeadChange : public T {};
using Both = ::testing::Types<OfDriver, OfNode>;
struct Names {
  template <class T>
  static std::string GetName(int) {
    return std::is_same_v<T, OfDriver> ? "Driver" : "Node";
  }
};
TYPED_TEST_SUITE(HeadChange, Both, Names);

TYPED_TEST(HeadChange, TheNextHeadIsFound) {
  this->pass(5 * kSecond);
  FakeHead& next = this->heads_.serves();
  this->pass(10 * kSecond);
  EXPECT_EQ(next.asked, 1);
}

// It hangs before it has opened the job, or taken the node in. The attempt there fails when it is left, and
// must not begin another.
TYPED_TEST(HeadChange, ASilentHeadIsLeftForOneThatAnswers) {
  FakeHead& hangs = this->heads_.serves(true);
  this->pass(kSecond);
  EXPECT_EQ(hangs.asked, 1);
  FakeHead& other = this->heads_.serves();
  this->pass(20 * kSecond);
  EXPECT_EQ(hangs.asked, 1);
  EXPECT_EQ(other.asked, 1);
}

// It answers, but cannot tell whether it still is the head. With nobody else there, or another in the same
// state, everybody stays.
TYPED_TEST(HeadChange, AHeadThatIsNotSureIsLeftForOneThatIs) {
  FakeHead& doubts = this->heads_.serves();
  this->pass(5 * kSecond);
  EXPECT_EQ(doubts.asked, 1);
  doubts.is_sure(false);
  this->pass(10 * kSecond);
  FakeHead& as_well = this->heads_.serves();
  as_well.is_sure(false);
  this->pass(10 * kSecond);
  EXPECT_EQ(as_well.asked, 0);
  FakeHead& other = this->heads_.serves();
  this->pass(10 * kSecond);
  EXPECT_EQ(doubts.asked, 1);
  EXPECT_EQ(other.asked, 1);
}

TYPED_TEST(HeadChange, AHeadThatIsSureAgainIsKept) {
  FakeHead& head = this->heads_.serves();
  this->pass(5 * kSecond);
  head.is_sure(false);
  this->pass(2200 * kMilli);
  head.is_sure(true);
  this->pass(1 * kSecond);
  FakeHead& other = this->heads_.serves();
  this->pass(10 * kSecond);
  EXPECT_EQ(head.asked, 1);
  EXPECT_EQ(other.asked, 0);
}

// A new connection to it hears that it is sure again before the present one does. Whoever left would be taken
// for gone, with all that it runs.
TYPED_TEST(HeadChange, AHeadIsNotLeftForItself) {
  FakeHead& head = this->heads_.serves();
  this->pass(5 * kSecond);
  head.is_sure(false);
  this->pass(5 * kSecond);
  FakeHead& same = this->heads_.serves();
  same.number = head.number;
  this->pass(10 * kSecond);
  EXPECT_EQ(same.asked, 0);
  head.is_sure(true);
  this->pass(10 * kSecond);
  EXPECT_EQ(head.asked, 1);
}

// The watch had reached another head, and waited for the silent one's last chance, when that one's connection
// broke.
TYPED_TEST(HeadChange, AHeadIsNotLeftForTheSilenceOfTheOneBefore) {
  FakeHead& hangs = this->heads_.serves(true);
  this->pass(2600 * kMilli);
  EXPECT_EQ(hangs.asked, 1);
  this->heads_.dies();
  FakeHead& healthy = this->heads_.serves();
  this->pass(20 * kSecond);
  EXPECT_EQ(healthy.asked, 1);
}

// Its job was being ended when the head changed.
TEST_F(OfNode, TakesOrdersThoughAProcessCannotBeEnded) {
  FakeHead& first = heads_.serves();
  pass(2 * kSecond);
  place(first, 1);
  EXPECT_EQ(starters_, 1);
  auto end = KJ_ASSERT_NONNULL(first.agent).endJobRequest();
  end.setJob(1);
  process_.spawn("ending a job", end.send().ignoreResult().catch_([](kj::Exception&&) {}));
  pass(kSecond);
  first.agent = nullptr;
  heads_.dies();
  FakeHead& next = heads_.serves();
  pass(40 * kSecond);
  place(next, 2);
  EXPECT_EQ(starters_, 2);
  next.agent = nullptr;
}

// The head has given to others what the process may still hold.
TEST_F(OfNode, LeavesWhenWhatWasLostCannotBeEnded) {
  std::string ended;
  process_.spawn("waiting for the node's end",
                 agent_->ended().catch_([&](kj::Exception&& why) { ended = error_of(why).message; }));
  FakeHead& first = heads_.serves();
  pass(2 * kSecond);
  place(first, 1);
  first.agent = nullptr;
  heads_.dies();
  FakeHead& next = heads_.serves();
  next.node = 2;
  pass(20 * kSecond);
  EXPECT_EQ(ended, "");
  pass(60 * kSecond);
  EXPECT_NE(ended.find("did not exit within"), std::string::npos) << ended;
  next.agent = nullptr;
}

}  // namespace
}  // namespace troupe::sim
