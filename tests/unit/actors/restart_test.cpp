// What callers see of an actor that was made again while its place, and the link to it, live on: a light
// actor shares its process with others.
#include <gtest/gtest.h>

#include "runtime/call/route.h"
#include "tests/unit/actors/zoo.h"

namespace troupe::test {
namespace {

const ClassTable& kZoo = detail::TableOf<Zoo>::table;

class RestartTest : public ::testing::TestWithParam<Join> {
 protected:
  void SetUp() override { board.reset(); }
  World::Options options() {
    World::Options out;
    out.join = GetParam();
    out.workers = 2;
    return out;
  }
  static void await_busy(World& world, ActorId id) {
    bool busy = false;
    while (!busy) World::on(world.worker(0), [&] { busy = world.worker(0).actors().at(id)->busy(); });
  }
  // What the actor's place has told has left it, and the caller's lane has heard what wakes it.
  static void let_know(World& world, ActorId id) {
    World::on(world.worker(0), [] {});
    World::on(world.worker(0), [] {});
    auto heard = [&] {
      bool open = false;
      World::on(world.driver(), [&] { open = world.driver().routes().of(id).state == Route::open; });
      return !open;
    };
    while (GetParam() == Join::tcp && !heard()) std::this_thread::yield();
  }
};
INSTANTIATE_TEST_SUITE_P(, RestartTest, ::testing::Values(Join::ring, Join::tcp, Join::local),
                         [](const auto& info) {
                           return info.param == Join::ring  ? "Ring"
                                  : info.param == Join::tcp ? "Tcp"
                                                            : "Local";
                         });

TEST_P(RestartTest, ALaterCallGoesToTheNextIncarnation) {
  World world(options());
  for (std::size_t others : {std::size_t{0}, Callers::kMost}) {  // of more than it remembers all are told
    ActorId id = world.spawn<Zoo>(0);
    Caller<Zoo> zoo(world.driver(), id);
    EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1);
    World::on(world.worker(0), [&] {
      for (std::size_t i = 0; i < others; ++i) world.worker(0).actors().at(id)->callers().add_link(1000 + i);
    });
    world.make_again(id, 2, kZoo, 1);
    let_know(world, id);
    EXPECT_EQ(zoo.call<&Zoo::add>(2).get(), 2);
  }
}

TEST_P(RestartTest, ACallThatWasRunningIsRepeated) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  for (std::uint32_t incarnation = 2; incarnation < 6; ++incarnation) {
    // It is suspended, or waits on its lane's thread, for one that is not there yet.
    ActorId other = world.next_id();
    std::vector<std::uint64_t> chain{other.value};
    auto call = incarnation % 2 == 0 ? zoo.call_with<&Zoo::ask_softly>(retries(1), chain)
                                     : zoo.call_with<&Zoo::ask>(retries(1), chain);
    await_busy(world, id);
    world.make_again(id, incarnation, kZoo, 0);
    world.place(other, 1, kZoo, 1);
    EXPECT_EQ(call.get(), 2);
  }
}

TEST_P(RestartTest, WithoutRetriesItTellsOfTheEnd) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto call = zoo.call<&Zoo::ask>(std::vector<std::uint64_t>{world.next_id().value});
  await_busy(world, id);
  world.end(id);
  Error error = failure(std::move(call));
  EXPECT_EQ(error.kind, ErrorKind::actor_died) << error.describe();
  EXPECT_EQ(error.actor, id);
}

TEST_P(RestartTest, OneThatGoesOnAfterItsEndHoldsUpNobody) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0), other = world.next_id();
  Caller<Zoo> zoo(world.driver(), id);
  auto call = zoo.call<&Zoo::ask_for_ever>(other.value);
  std::vector<Future<int>> behind;
  for (int i = 0; i < 1000; ++i) behind.push_back(zoo.call<&Zoo::legs>());
  await_busy(world, id);
  // A call that arrives after the restart would go to the next incarnation instead of failing.
  std::size_t queued = 0;
  while (queued < behind.size())
    World::on(world.worker(0), [&] { queued = world.worker(0).actors().at(id)->mailbox_size(); });
  world.make_again(id, 2, kZoo, 1);
  Error error = failure(std::move(call));
  EXPECT_EQ(error.kind, ErrorKind::actor_died) << error.describe();
  for (auto& one : behind) EXPECT_EQ(failure(std::move(one)).kind, ErrorKind::actor_died);
  EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1);
  world.place(other, 1, kZoo, 1);
  board.await([] { return board.arrived == 1; });
}

// The same, and its callers know of its death before its process does.
TEST_P(RestartTest, OneThatGoesOnAfterItsDeathWasToldHoldsUpNobody) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0), other = world.next_id();
  Caller<Zoo> zoo(world.driver(), id);
  auto call = zoo.call<&Zoo::ask_for_ever>(other.value);
  await_busy(world, id);
  auto behind = zoo.call_with<&Zoo::legs>(retries(1));
  world.tell(world.news_of(id, 1, ActorPhase::dead, kZoo.name, 0));
  World::on(world.driver(), [&] { world.driver().routes().gone(id, 1, Ref<CallState>(), Error()); });
  EXPECT_EQ(failure(std::move(behind)).kind, ErrorKind::actor_died);
  world.end(id, false);
  EXPECT_EQ(failure(std::move(call)).kind, ErrorKind::actor_died);
  world.place(other, 1, kZoo, 1);
  board.await([] { return board.arrived == 1; });
}

// The head has acknowledged the restart; the old incarnation has not found the time to end.
TEST_P(RestartTest, CallsKeepTheirOrderWhenItsEndIsLate) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto running = zoo.call<&Zoo::ask_softly>(std::vector<std::uint64_t>{world.next_id().value});
  await_busy(world, id);
  std::vector<Future<void>> calls;
  for (int i = 0; i < 10; ++i) calls.push_back(zoo.call_with<&Zoo::note>(retries(1), i));
  World::on(world.worker(0), [] {});  // they are in its mailbox
  world.forget(id);
  World::on(world.driver(), [&] { world.driver().routes().incarnation_over(id, 1); });
  world.place(id, 2, kZoo, 1);
  calls.push_back(zoo.call<&Zoo::note>(10));
  for (auto& call : calls) call.get();
  World::end_on(world.worker(0), id);
  EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::actor_died);
  World::on(world.driver(), [] {});  // what comes back now is not sent again
  std::vector<int> expected;
  for (int i = 0; i <= 10; ++i) expected.push_back(i);
  EXPECT_EQ(board.get(&Board::log), expected);
}

TEST_P(RestartTest, TheHeadsWordEndsCallsWithItsCause) {
  if (GetParam() == Join::local) GTEST_SKIP() << "an actor of the same process tells itself";
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto running = zoo.call<&Zoo::block>(1);
  board.await([] { return board.arrived > 0; });
  world.forget(id);  // when the next one will be there nobody knows
  auto cause = std::make_shared<const Error>(ErrorKind::cancelled, "it was moved");
  World::on(world.driver(), [&] { world.driver().routes().incarnation_over(id, 1, cause); });
  Error error = failure(std::move(running));
  EXPECT_EQ(error.kind, ErrorKind::actor_died) << error.describe();
  EXPECT_NE(error.describe().find("it was moved"), std::string::npos) << error.describe();
}

TEST_P(RestartTest, OneThatTakesLongToBeDestroyedHoldsUpNobody) {
  World::Options with = options();
  with.hand_off = true;
  with.workers = 3;
  World world(with);
  ActorId id = world.spawn<Zoo>(0), gate = world.spawn<Zoo>(2);
  Caller<Zoo> zoo(world.driver(), id);
  auto stream = zoo.call<&Zoo::count_and_part>(gate.value);
  EXPECT_EQ(stream.next(), 0);
  auto suspended = zoo.call<&Zoo::ask_softly>(std::vector<std::uint64_t>{world.next_id().value});
  await_busy(world, id);
  std::thread ending([&] { world.end(id, false); });
  board.await([] { return board.arrived == 1; });
  EXPECT_EQ(failure(std::move(suspended)).kind, ErrorKind::actor_died);
  EXPECT_THROW(
      {
        while (stream.next()) {  // which gives it credit for more
        }
      },
      Failure);
  world.place(id, 2, kZoo, 1);
  EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1);
  board.set([] { board.passes = 1; });
  ending.join();
}

// The actor ends while what a dropped stream held is destroyed; it was paused, or was not.
TEST_P(RestartTest, ADroppedStreamMayTakeLongToBeDestroyed) {
  World::Options with = options();
  with.hand_off = true;
  for (int read : {1, 40}) {
    World world(with);
    board.reset();
    ActorId id = world.spawn<Zoo>(0), gate = world.spawn<Zoo>(1);
    Caller<Zoo> zoo(world.driver(), id);
    {
      auto stream = zoo.call<&Zoo::count_and_part>(gate.value);
      for (int i = 0; i < read; ++i) EXPECT_EQ(stream.next(), i);
    }
    board.await([] { return board.arrived == 1; });
    EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1) << "it serves others meanwhile";
    World::end_on(world.worker(0), id);
    EXPECT_EQ(board.get(&Board::destroyed), 0);
    board.set([] { board.passes = 1; });
    board.await([] { return board.destroyed == 1; });
  }
}

TEST_P(RestartTest, AnErrorThatTellsOfADeathIsAnAnswer) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  EXPECT_EQ(failure(zoo.call_with<&Zoo::pass_on_a_death>(retries(1))).kind, ErrorKind::actor_error);
  EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1);
}

TEST_P(RestartTest, SeveralThatEndAtOnceAreAllTold) {
  World world(options());
  std::vector<ActorId> ids;
  std::vector<Caller<Zoo>> zoos;
  for (int i = 0; i < 5; ++i) {
    ids.push_back(world.spawn<Zoo>(0));
    zoos.emplace_back(world.driver(), ids.back());
    EXPECT_EQ(zoos.back().call<&Zoo::add>(1).get(), 1);
  }
  World::on(world.worker(0), [&] {
    for (ActorId id : ids) world.end(id, false);
  });
  for (ActorId id : ids) {
    world.place(id, 2, kZoo, 1);
    let_know(world, id);
  }
  for (auto& zoo : zoos) EXPECT_EQ(zoo.call<&Zoo::add>(2).get(), 2);
}

// The head has acknowledged the kill; the actor's process may be slower.
TEST_P(RestartTest, AKilledActorDoesNotAnswer) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1);
  ActorNews news = world.news_of(id, 1, ActorPhase::dead, kZoo.name, 0);
  world.tell(news);
  World::on(world.driver(),
            [&] { world.driver().routes().incarnation_over(id, kAllIncarnations, nullptr, true); });
  EXPECT_EQ(failure(zoo.call<&Zoo::add>(2)).kind, ErrorKind::actor_died);
}

// Its lane has heard nothing since it began to compute, whether it calls itself or hands over a call of
// another thread.
TEST_P(RestartTest, ABusyCallerFindsTheNextIncarnation) {
  for (bool handed_over : {false, true}) {
    World world(options());
    ActorId id = world.spawn<Zoo>(0);
    Caller<Zoo> zoo(world.driver(), id);
    EXPECT_EQ(zoo.call<&Zoo::add>(1).get(), 1);
    std::optional<Future<int>> later_call;
    auto call = [&] { later_call = zoo.call<&Zoo::add>(2); };
    World::on(world.driver(), [&] {
      if (GetParam() != Join::local) world.cut(0);
      world.make_again(id, 2, kZoo, 1);
      while (!world.driver().behind()) std::this_thread::yield();
      handed_over ? std::thread(call).join() : call();
    });
    EXPECT_EQ(later_call->get(), 2) << (handed_over ? "handed over" : "its own");
  }
}

// Who always has something to do never sleeps, which is when links tell of their end.
TEST_P(RestartTest, ABusyCallerHearsOfALinkThatBroke) {
  if (GetParam() == Join::local) GTEST_SKIP() << "there is no link";
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0), quick = world.spawn<Zoo>(1);
  auto lost = Caller<Zoo>(world.driver(), id).call<&Zoo::block>(1);
  board.await([] { return board.arrived > 0; });
  Caller<Zoo> others(world.driver(), quick);
  for (int i = 0; i < 20'000; ++i) others.call<&Zoo::legs>().get();
  world.forget(id);
  world.cut(0);
  auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (world.questions < 3 && std::chrono::steady_clock::now() < limit) others.call<&Zoo::legs>().get();
  EXPECT_EQ(world.questions, 3) << "nobody has asked what became of it";
}

}  // namespace
}  // namespace troupe::test
