#include "runtime/process/control_plane.h"

#include <gtest/gtest.h>

#include "core/control/kj_error.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane.h"
#include "runtime/process/participant.h"
#include "runtime/process/wire_types.h"
#include "tests/unit/runtime/hand_loop.h"

namespace troupe {
namespace {

// A head that answers spawns when the test says so.
class Session final : public wire::Session::Server {
 public:
  struct Log {
    int questions = 0;
    std::uint32_t silence_ms = 3'000;  // of a node, before it is lost
    std::vector<std::pair<std::uint32_t, bool>>
        asked;  // after which incarnation, and whether its end will do
    kj::Vector<kj::Own<kj::PromiseFulfiller<wire::ActorPhase>>> endings;
    std::vector<std::uint64_t> spawned, killed;
    kj::Vector<kj::Own<kj::PromiseFulfiller<void>>> answers;
  };
  explicit Session(Log& log) : log_(log) {}
  kj::Promise<void> spawn(SpawnContext context) override {
    std::uint64_t actor = context.getParams().getActors()[0].getActor();
    log_.spawned.push_back(actor);
    auto pair = kj::newPromiseAndFulfiller<void>();
    log_.answers.add(kj::mv(pair.fulfiller));
    return pair.promise.then(
        [context, actor]() mutable { context.getResults().initSpawned(1)[0].setActor(actor); });
  }
  kj::Promise<void> kill(KillContext context) override {
    if (!context.getParams().getNoRestart()) context.getResults().setOver(1);
    log_.killed.push_back(context.getParams().getActor());
    return kj::READY_NOW;
  }
  kj::Promise<void> resolve(ResolveContext context) override {
    ++log_.questions;
    std::uint32_t after = context.getParams().getAfter();
    log_.asked.emplace_back(after, context.getParams().getOver());
    auto pair = kj::newPromiseAndFulfiller<wire::ActorPhase>();
    log_.endings.add(kj::mv(pair.fulfiller));
    return pair.promise.then([context, after](wire::ActorPhase phase) mutable {
      auto state = context.getResults().initState();
      state.setIncarnation(after);
      state.setPhase(phase);
    });
  }

  kj::Promise<void> limits(LimitsContext context) override {
    context.getResults().setSilenceMs(log_.silence_ms);
    return kj::READY_NOW;
  }

 private:
  Log& log_;
};

class ControlPlaneTest : public ::testing::Test {
 public:
  ~ControlPlaneTest() noexcept override {}  // its members' may throw, gtest's must not

 protected:
  void SetUp() override {
    LaneOptions lane;
    lane.ring = [this] { ++rings_; };
    participant_.lanes().push_back(std::make_unique<Lane>(lane, participant_));
    LinkIdentity self;
    self.process = {7};
    Participant::Outside outside;
    outside.connect = [this](const Endpoint& place, const LinkIdentity&,
                             Lane&) -> kj::Promise<kj::Own<OpenedLink>> {
      connects_.push_back(place.process);
      return kj::NEVER_DONE;
    };
    participant_.start(loop_, self, std::move(outside));
    participant_.plane().use_session(kj::heap<Session>(log_));
  }
  void TearDown() override {
    participant_.lanes().front()->stop("the test is over");
    participant_.stop();
    participant_.lanes().clear();
  }
  void settle() {
    for (int round = 0; round < 10; ++round) {
      loop_.settle();
      participant_.lanes().front()->step([](int) { return false; });
    }
  }
  void call(ActorId actor) {
    Lane& lane = *participant_.lanes().front();
    lane.post_function([&lane, actor] {
      lane.routes().submit_encoded(lane.routes().of(actor), std::make_unique<QueuedCall>());
    });
    settle();
  }
  void tell_alive(ActorId actor) {
    auto request = participant_.plane().client().changedRequest();
    auto state = request.initStates(1)[0];
    state.setActor(actor.value);
    state.setIncarnation(1);
    state.setPhase(wire::ActorPhase::ALIVE);
    Endpoint place;
    place.process = {9};
    write_endpoint(state.initEndpoint(), place);
    loop_.spawn("news", request.send().ignoreResult());
    loop_.settle();
  }

  // Whether a lane that asks for the end of an incarnation is told after so long that none is known.
  bool is_given_up_after(kj::Duration time) {
    participant_.plane().resolve(actor_of({3}, 1), 1, *participant_.lanes().front());
    settle();
    int before = rings_;
    loop_.pass(time);
    return rings_ > before;
  }

  HandLoop loop_;
  int rings_ = 0;  // of the lane's doorbell
  Participant participant_;
  Session::Log log_;
  std::vector<ProcessId> connects_;
};

// A call made after a restart was acknowledged asks for the next incarnation, though the last may live still.
TEST_F(ControlPlaneTest, ARestartThatWasAcknowledgedIsKnownToTheLanes) {
  ActorId actor = actor_of({3}, 1);
  call(actor);
  tell_alive(actor);
  settle();
  auto& route = participant_.lanes().front()->routes().of(actor);
  ASSERT_EQ(route.state, Route::linking);
  bool acknowledged = false;
  participant_.plane().kill(actor, false,
                            [&](Result<bool> answer) { acknowledged = static_cast<bool>(answer); });
  settle();
  EXPECT_TRUE(acknowledged);
  EXPECT_EQ(route.state, Route::asking);
  EXPECT_EQ(log_.asked.back(), (std::pair<std::uint32_t, bool>(1, true)));
}

// A spawn that had to be asked for again, since the store did not answer, may be answered after the head has
// told that the actor is alive. It tells that once.
TEST_F(ControlPlaneTest, NewsOfANamedActorMayComeBeforeItsSpawnIsAnswered) {
  SpawnRequest request;
  request.class_name = "Counter";
  request.name = "known";
  std::optional<ActorId> spawned;
  participant_.spawn_named(std::move(request), [&](Result<ActorId> answer) {
    ASSERT_TRUE(answer) << answer.error().describe();
    spawned = *answer;
  });
  settle();
  ASSERT_EQ(log_.spawned.size(), 1u);
  tell_alive({log_.spawned[0]});
  log_.answers[0]->fulfill();
  settle();
  ASSERT_TRUE(spawned);
  EXPECT_EQ(spawned->value, log_.spawned[0]);
  call(*spawned);
  EXPECT_EQ(connects_, std::vector<ProcessId>{ProcessId{9}});
  EXPECT_EQ(log_.questions, 0);
}

// It may have been taken all the same, and would hold what it asked for with nobody to know it.
TEST_F(ControlPlaneTest, ASpawnThatWasGivenUpIsTakenBack) {
  SpawnRequest request;
  request.actor = actor_of({7}, 1);
  request.class_name = "Counter";
  participant_.plane().spawn({request});
  settle();
  ASSERT_EQ(log_.answers.size(), 1u);
  log_.answers[0]->reject(kj_exception(Error(ErrorKind::overloaded, "too many writes wait for the store")));
  settle();
  EXPECT_EQ(log_.killed, std::vector{request.actor.value});
  request.actor = actor_of({7}, 2);
  request.name = "one";
  bool answered = false;
  participant_.plane().spawn_named(
      request, [](ActorId) {},
      [&](Result<ActorId> which) {
        answered = true;
        EXPECT_FALSE(which);
      });
  settle();
  log_.answers[1]->reject(kj_exception(Error(ErrorKind::overloaded, "too many writes wait for the store")));
  settle();
  EXPECT_TRUE(answered);
  EXPECT_EQ(log_.killed.back(), request.actor.value);
}

// The head writes down at once what it is told at once. A kill does not pass its actor's spawn.
TEST_F(ControlPlaneTest, VeryManySpawnsComeAFewAtATime) {
  std::vector<SpawnRequest> requests(50 * SpawnQueue::kMaxSpawnsPerCall);
  for (std::size_t i = 0; i < requests.size(); ++i) requests[i].actor = actor_of({7}, i + 1);
  ActorId last = requests.back().actor;
  participant_.plane().spawn(std::move(requests));
  participant_.plane().kill(last, true, [](Result<bool>) {});
  for (std::size_t answered = 0; answered < 50; ++answered) {
    settle();
    ASSERT_GT(log_.answers.size(), answered);
    EXPECT_LE(log_.answers.size() - answered, static_cast<std::size_t>(SpawnQueue::kUnderWay));
    EXPECT_EQ(log_.killed.empty(), log_.answers.size() < 50);
    log_.answers[answered]->fulfill();
  }
  settle();
  EXPECT_EQ(log_.killed, std::vector{last.value});
}

// One that another has made is asked about.
TEST_F(ControlPlaneTest, ActorsOfOthersAreAskedAbout) {
  call(actor_of({3}, 1));
  EXPECT_EQ(log_.questions, 1);
  EXPECT_TRUE(connects_.empty());
}

// An incarnation whose link broke may be over long before the next one is there: the head is asked for that
// first, and only then for the next.
TEST_F(ControlPlaneTest, TheEndOfAnIncarnationIsToldBeforeTheNextBegins) {
  ActorId actor = actor_of({3}, 1);
  Lane& lane = *participant_.lanes().front();
  participant_.plane().resolve(actor, 1, lane);
  settle();
  ASSERT_EQ(log_.asked, (std::vector<std::pair<std::uint32_t, bool>>{{1, true}}));
  log_.endings[0]->fulfill(wire::ActorPhase::RESTARTING);
  settle();
  ASSERT_EQ(log_.asked, (std::vector<std::pair<std::uint32_t, bool>>{{1, true}, {1, false}}));
  participant_.plane().resolve(actor, 1, lane);  // it is known
  settle();
  EXPECT_EQ(log_.questions, 2);
}

// Calls whose link broke wait for the head's verdict: as long as it may take it, and not for ever.
TEST_F(ControlPlaneTest, TheWaitForAVerdictEnds) {
  EXPECT_FALSE(is_given_up_after(3'900 * kj::MILLISECONDS));
  EXPECT_TRUE(is_given_up_after(100 * kj::MILLISECONDS));
}

TEST_F(ControlPlaneTest, AHeadThatIsPatientWithItsNodesIsWaitedForLonger) {
  log_.silence_ms = 15'000;
  participant_.plane().use_session(kj::heap<Session>(log_));
  settle();
  EXPECT_FALSE(is_given_up_after(15'900 * kj::MILLISECONDS));
  EXPECT_TRUE(is_given_up_after(100 * kj::MILLISECONDS));
}

// An incarnation whose method goes on after its end leaves the group when the next one is in it.
TEST_F(ControlPlaneTest, AnOldIncarnationLeavesItsOwnPlaceInAGroupOnly) {
  ActorId actor = actor_of({3}, 1);
  GroupJoinRequest join;
  join.group = 5;
  join.members = {actor};
  join.actor = actor;
  join.incarnation = 2;
  int broken = 0;
  GroupClient& groups = participant_.plane().groups();
  groups.join(
      join, [](Result<GroupFormed>) {}, [&](std::uint64_t, std::uint32_t, const Error&) { ++broken; });
  settle();
  groups.leave(5, actor, 1);
  groups.broken(5, 1, 0, Error(ErrorKind::actor_died, "a rank died"));
  EXPECT_EQ(broken, 1);
  groups.leave(5, actor, 2);
  groups.broken(5, 2, 0, Error(ErrorKind::actor_died, "a rank died"));
  EXPECT_EQ(broken, 1);
}

}  // namespace
}  // namespace troupe
