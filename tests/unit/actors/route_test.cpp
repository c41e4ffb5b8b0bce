// What calls come to when links break, actors end and come back, or were never there.
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "runtime/call/route.h"
#include "tests/unit/actors/zoo.h"

namespace troupe::test {
namespace {

using namespace std::chrono_literals;
const ClassTable& kZoo = detail::TableOf<Zoo>::table;

class RouteTest : public ::testing::TestWithParam<Join> {
 protected:
  void SetUp() override { board.reset(); }
  World::Options options(int workers = 1) {
    World::Options out;
    out.join = GetParam();
    out.workers = workers;
    return out;
  }
};
INSTANTIATE_TEST_SUITE_P(, RouteTest, ::testing::Values(Join::ring, Join::tcp),
                         [](const auto& info) { return info.param == Join::ring ? "Ring" : "Tcp"; });

TEST_P(RouteTest, RetriesGoToTheNextIncarnationInOrder) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto once = zoo.call<&Zoo::block>(0);
  std::vector<Future<void>> again;
  for (int i = 0; i < 20; ++i) again.push_back(zoo.call_with<&Zoo::note>(retries(1), i));
  board.await([] { return board.arrived > 0; });
  world.forget(id);
  world.cut_noticed(0);
  // Made while nobody knows where the actor is.
  Future<void> later = zoo.call<&Zoo::note>(20);
  world.place(id, 2, kZoo, 1);
  Error lost = failure(std::move(once));
  EXPECT_EQ(lost.kind, ErrorKind::actor_died) << lost.describe();
  for (auto& future : again) future.get();
  later.get();
  std::vector<int> expected;
  for (int i = 0; i <= 20; ++i) expected.push_back(i);
  // The first incarnation blocks still, and has run none of them.
  EXPECT_EQ(board.get(&Board::log), expected);
  board.set([] { ++board.passes; });
}

TEST_P(RouteTest, RetriesAreCounted) {
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto twice = zoo.call_with<&Zoo::block>(retries(1), 3);
  board.await([] { return board.arrived == 1; });
  for (std::uint32_t incarnation = 2; incarnation <= 3; ++incarnation) {
    world.forget(id);
    world.cut_noticed(0);
    board.set([] { ++board.passes; });
    world.end(id, false);
    world.place(id, incarnation, kZoo, 0);
    if (incarnation == 2) board.await([] { return board.arrived == 2; });
  }
  EXPECT_EQ(failure(std::move(twice)).kind, ErrorKind::actor_died);
  EXPECT_EQ(board.get(&Board::arrived), 2);
}

TEST_P(RouteTest, CallsAtTheMomentOfALossAllEnd) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  for (std::uint32_t incarnation = 2; incarnation < 30; ++incarnation) {
    std::vector<Future<int>> plain, again;
    for (int i = 0; i < 50; ++i) {
      if (i == 20) world.cut(incarnation % 2);
      plain.push_back(zoo.call<&Zoo::legs>());
      again.push_back(zoo.call_with<&Zoo::legs>(retries(3)));
    }
    world.end(id, false);
    world.place(id, incarnation, kZoo, (incarnation + 1) % 2);
    // A link that was cut a round before may be noticed only now, when the actor lives behind it again.
    auto value_of = [&](Future<int>& future) {
      while (!future.wait_for(2s)) world.verdict();
      return future.get();
    };
    for (auto& future : again) ASSERT_EQ(value_of(future), 4);
    for (auto& future : plain) {
      try {
        ASSERT_EQ(value_of(future), 4);
      } catch (const ActorDied&) {
      } catch (const Unavailable&) {
      }
    }
  }
}

// They come back one by one, and the next incarnation may be known before the last of them.
TEST_P(RouteTest, CallsThatComeBackKeepTheirOrder) {
  World world(options(3));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0), helper = world.spawn<Zoo>(2);
  Caller<Zoo> zoo(world.driver(), id);
  auto running = zoo.call<&Zoo::wait_and_see>(helper.value);
  board.await([] { return board.arrived > 0; });
  std::vector<Future<void>> behind;
  for (int i = 0; i < 10; ++i) behind.push_back(zoo.call_with<&Zoo::note>(retries(1), i));
  world.place(id, 2, kZoo, 1);
  // The first word that the incarnation is not there.
  World::on(world.driver(), [&] {
    world.driver().routes().gone(id, 1, Ref<CallState>(), Error(ErrorKind::actor_died, "it ended"));
  });
  zoo.call<&Zoo::note>(10).get();
  World::end_on(world.worker(0), id);
  for (auto& future : behind) future.get();
  std::vector<int> expected;
  for (int i = 0; i <= 10; ++i) expected.push_back(i);
  EXPECT_EQ(board.get(&Board::log), expected);
}

// The caller may be notified of the end before the actor is. A durable actor keeps what it runs in the
// meantime.
TEST_P(RouteTest, AnIncarnationWhoseCallsAreTakenBackSkipsNone) {
  constexpr int kCalls = 5000;
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0), helper = world.spawn<Zoo>(1), neighbor = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id), beside(world.driver(), neighbor);
  auto running = zoo.call<&Zoo::wait_and_see>(helper.value);
  board.await([] { return board.arrived > 0; });
  std::vector<Future<void>> behind;
  behind.reserve(kCalls);
  for (int i = 0; i < kCalls; ++i) behind.push_back(zoo.call_with<&Zoo::note>(retries(1), i));
  beside.call<&Zoo::sum>().get();  // It shares the link, so everything before it has been read.
  World::on(world.driver(), [&] { world.driver().routes().incarnation_over(id, 1); });
  beside.call<&Zoo::sum>().get();
  std::vector<int> log = board.get(&Board::log);
  EXPECT_TRUE(log.empty() || log.back() + 1 == std::ssize(log)) << log.size() << " up to " << log.back();
}

// Whose failure no call tells is its owner's matter (supervisor.h).
TEST_P(RouteTest, ADeathIsObservedByCallersThatStillWait) {
  for (bool given_up : {true, false}) {
    World world(options());
    OpenAtEnd open_at_end;
    board.reset();
    ActorId id = world.spawn<Zoo>(0);
    Caller<Zoo> zoo(world.driver(), id);
    auto running = zoo.call<&Zoo::block>(1);
    board.await([] { return board.arrived > 0; });
    world.forget(id);
    world.cut_noticed(0);
    if (given_up) {
      running.cancel();
      EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::cancelled);
    }
    ActorNews news = world.news_of(id, 1, ActorPhase::dead, kZoo.name, 0);
    news.failure = std::make_shared<const Error>(Error(ErrorKind::actor_died, "it crashed"));
    world.tell(std::move(news));
    if (!given_up) {
      EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::actor_died);
    }
    World::on(world.driver(), [] {});
    EXPECT_EQ(world.observations, given_up ? 0 : 1);
    board.set([] { ++board.passes; });
  }
}

// The head tells of the death on its own, and may do so before it answers.
TEST_P(RouteTest, ADeathThatIsToldBeforeTheAnswerIsObservedToo) {
  for (bool one_way : {true, false}) {
    World world(options());
    OpenAtEnd open_at_end;
    board.reset();
    ActorId id = world.spawn<Zoo>(0);
    Caller<Zoo> zoo(world.driver(), id);
    auto running = zoo.call<&Zoo::block>(1);
    board.await([] { return board.arrived > 0; });
    if (one_way) {
      zoo.tell<&Zoo::note>(1);
      running.cancel();
      EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::cancelled);
    }
    world.forget(id);
    world.cut_noticed(0);
    World::on(world.driver(), [&] {
      world.driver().routes().incarnation_over(
          id, 1, std::make_shared<const Error>(ErrorKind::actor_died, "signal 9"), true);
    });
    ActorNews news = world.news_of(id, 1, ActorPhase::dead, kZoo.name, 0);
    news.failure = std::make_shared<const Error>(Error(ErrorKind::actor_died, "signal 9"));
    world.tell(std::move(news));
    if (!one_way) {
      EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::actor_died);
    }
    World::on(world.driver(), [] {});
    EXPECT_EQ(world.observations, one_way ? 0 : 1);
    board.set([] { ++board.passes; });
  }
}

// Its own process may answer that it has ended, before anybody else knows.
TEST_P(RouteTest, ADeathThatTheActorItselfTellsIsObservedToo) {
  World world(options());
  OpenAtEnd open_at_end;
  board.reset();
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto suspended = zoo.call<&Zoo::wait_and_see>(actor_of({7}, 1000).value);  // that one never comes
  while (world.questions < 2) std::this_thread::yield();
  world.end(id, false);
  EXPECT_EQ(failure(std::move(suspended)).kind, ErrorKind::actor_died);
  World::on(world.driver(), [] {});
  EXPECT_EQ(world.observations, 1);
}

TEST_P(RouteTest, OnlyTheLinkBroke) {
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto running = zoo.call<&Zoo::block>(1);
  board.await([] { return board.arrived > 0; });
  world.cut_noticed(0);
  // The head says nothing of an end in its time.
  world.driver().post_function([&world, id] {
    world.driver().routes().learn_failed(id, Error(ErrorKind::deadline_exceeded, "no news"));
  });
  EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::unavailable);
  board.set([] { ++board.passes; });
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
}

TEST_P(RouteTest, ALinkToANodeThatWasLostMeanwhileIsNotUsed) {
  World world(options(2));
  ActorId id = world.spawn<Zoo>(0);
  world.refuse_connect = [&world]() -> Result<void> {
    if (world.connects == 1) world.driver().routes().node_lost(NodeId());  // on the driver's lane
    return {};
  };
  Caller<Zoo> zoo(world.driver(), id);
  auto legs = zoo.call<&Zoo::legs>();
  while (world.connects == 0) std::this_thread::yield();
  world.place(id, 2, kZoo, 1);
  EXPECT_EQ(legs.get(), 4);
  EXPECT_EQ(world.connects, 2);
}

TEST_P(RouteTest, AnIncarnationThatEndsWhileItsLinkIsMadeIsNotCalled) {
  World world(options(2));
  ActorId id = world.spawn<Zoo>(0);
  world.refuse_connect = [&world, id]() -> Result<void> {
    if (world.connects > 1) return {};
    // On the driver's lane, before the link is there.
    world.driver().post_function([&world, id] { world.driver().routes().incarnation_over(id, 1); });
    return {};
  };
  Caller<Zoo> zoo(world.driver(), id);
  auto legs = zoo.call<&Zoo::legs>();
  while (world.connects == 0) std::this_thread::yield();
  world.place(id, 2, kZoo, 1);
  EXPECT_EQ(legs.get(), 4);
  EXPECT_EQ(world.connects, 2);
}

TEST_P(RouteTest, TheDeadTellWhy) {
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  world.end(id);
  Error first = failure(zoo.call<&Zoo::legs>());   // refused there
  Error second = failure(zoo.call<&Zoo::legs>());  // known here
  for (const Error& error : {first, second}) EXPECT_EQ(error.kind, ErrorKind::actor_died) << error.describe();
  ASSERT_TRUE(second.cause) << second.describe();
  EXPECT_EQ(second.cause->message, "it was killed");
  zoo.tell<&Zoo::note>(1);
}

// An actor that gets handles as arguments drops one with each call, and is given the next.
TEST_P(RouteTest, TheNextHandleNeedsNoQuestion) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  auto asks = [&] {
    int before = world.questions;
    EXPECT_EQ((Caller<Zoo>(world.driver(), id).call<&Zoo::legs>().get()), 4);
    World::on(world.driver(), [&] { world.driver().routes().drop_handle(id); });
    return world.questions > before;
  };
  EXPECT_TRUE(asks());
  int tries = 100;  // this thread may be kept from running for longer than a route rests
  while (asks() && --tries > 0) {
  }
  EXPECT_GT(tries, 0);
  // Nobody would have told of what became of the actor since.
  std::this_thread::sleep_for(2 * std::chrono::nanoseconds(RouteTable::kRestNs));
  EXPECT_TRUE(asks());
}

// Only the link broke: no later incarnation will come, and nobody who called then waits for its verdict.
TEST_P(RouteTest, ANewHandleKnowsNothingOfALinkThatBrokeBefore) {
  World world(options());
  ActorId id = world.spawn<Zoo>(0);
  auto call = [&] { return failure(Caller<Zoo>(world.driver(), id).call_with<&Zoo::legs>(deadline(20s))); };
  EXPECT_EQ(call().message, "no failure");
  bool open = true;
  World::on(world.driver(), [&] { world.driver().routes().drop_handle(id); });
  world.cut(0);
  while (open) {
    World::on(world.driver(), [&] { open = world.driver().routes().of(id).state == Route::open; });
  }
  EXPECT_EQ(call().message, "no failure");
}

// Nobody tells of a restart to who holds no handle, and what its last handle knew may be old.
TEST_P(RouteTest, ANewHandleAsksForWhatTheLastOneHadLongKnown) {
  World world(options(2));
  ActorId id = world.spawn<Zoo>(0);
  {
    Caller<Zoo> zoo(world.driver(), id);
    EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
    std::this_thread::sleep_for(2 * std::chrono::nanoseconds(RouteTable::kRestNs));
    world.make_again(id, 2, kZoo, 1);
  }
  World::on(world.driver(), [&] { world.driver().routes().drop_handle(id); });
  EXPECT_EQ(failure(Caller<Zoo>(world.driver(), id).call<&Zoo::legs>()).message, "no failure");
}

// The actor was restarted elsewhere before a link to its first place was there, or could not be made.
TEST_P(RouteTest, ALinkToAnOldPlaceIsNotUsedForTheNextIncarnation) {
  for (bool works : {true, false}) {
    World world(options(2));
    ActorId id = world.spawn<Zoo>(0);
    world.refuse_connect = [&]() -> Result<void> {
      if (world.connects > 1) return {};
      world.place(id, 2, kZoo, 1);
      world.driver().post_function([&world, id] {
        world.driver().routes().incarnation_over(id, 1);
        world.driver().routes().learn(world.news_of(id, 2, ActorPhase::alive, kZoo.name, 1));
      });
      if (!works) return Error(ErrorKind::unavailable, "refused");
      return {};
    };
    Caller<Zoo> zoo(world.driver(), id);
    EXPECT_EQ(failure(zoo.call_with<&Zoo::legs>(deadline(20s))).message, "no failure");
  }
}

TEST_P(RouteTest, RoutesThatRestAreBounded) {
  World world(options());
  for (std::size_t i = 0; i < RouteTable::kMostResting + 10; ++i) {
    ActorId id = world.spawn<Zoo>(0);
    EXPECT_EQ((Caller<Zoo>(world.driver(), id).call<&Zoo::legs>().get()), 4);
    World::on(world.driver(), [&] { world.driver().routes().drop_handle(id); });
  }
  World::on(world.driver(), [&] { EXPECT_LE(world.driver().routes().size(), RouteTable::kMostResting); });
}

TEST_P(RouteTest, InfeasibleActors) {
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = actor_of({7}, 99);
  ActorNews news;
  news.actor = id;
  news.infeasible = true;
  news.failure = std::make_shared<const Error>(Error(ErrorKind::infeasible, "no node has 9 gpus"));
  world.tell(news);
  Caller<Zoo> zoo(world.driver(), id);
  for (int i = 0; i < 2; ++i) {
    Error error = failure(zoo.call<&Zoo::legs>());
    EXPECT_EQ(error.kind, ErrorKind::infeasible);
    EXPECT_EQ(error.message, "no node has 9 gpus");
  }
  // A node that can hold it joins.
  world.place(id, 1, kZoo, 0);
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
}

TEST_P(RouteTest, ConnectsThatFailAreRepeatedAFewTimes) {
  World world(options(2));
  std::atomic<int> left{RouteTable::kConnectTries - 1};
  world.refuse_connect = [&]() -> Result<void> {
    if (left-- > 0) return Error(ErrorKind::unavailable, "refused");
    return {};
  };
  // After each refusal the lane asks for news; the head has none in its time, and names the same incarnation
  // again.
  auto until_done = [&](Caller<Zoo>& zoo, ActorId id) {
    auto call = zoo.call<&Zoo::legs>();
    while (!call.wait_for(1ms)) {
      world.driver().post_function([&world, id] {
        world.driver().routes().learn_failed(id, Error(ErrorKind::deadline_exceeded, "no news"));
      });
    }
    return call;
  };
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  EXPECT_EQ(until_done(zoo, id).get(), 4);
  left = 1'000'000;
  world.connects = 0;
  ActorId other = world.spawn<Zoo>(1);
  Caller<Zoo> never(world.driver(), other);
  EXPECT_EQ(failure(until_done(never, other)).kind, ErrorKind::unavailable);
  EXPECT_EQ(world.connects, RouteTable::kConnectTries);
}

TEST_P(RouteTest, MismatchIsNotRepeated) {
  World world(options());
  OpenAtEnd open_at_end;
  world.refuse_connect = []() -> Result<void> { return Error(ErrorKind::mismatch, "another executable"); };
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>(0));
  EXPECT_EQ(failure(zoo.call<&Zoo::legs>()).kind, ErrorKind::mismatch);
  EXPECT_EQ(world.connects, 1);
}

// The directory says the actor is on a lane of this process, but it has just ended there.
// Nothing holds the arguments of calls that have ended.
TEST_P(RouteTest, CallsThatEndWhileTheyWaitAreForgotten) {
  World world(options());
  ActorId id = world.spawn<Zoo>();
  world.forget(id);
  Caller<Zoo> zoo(world.driver(), id);
  auto waits = [&] {
    std::size_t count = 0;
    World::on(world.driver(), [&] { count = world.driver().routes().of(id).waiting.size(); });
    return count;
  };
  auto kept = zoo.call<&Zoo::add>(1);
  auto late = zoo.call_with<&Zoo::size_of>(deadline(10ms), std::string(1000, 'x'));
  auto dropped = zoo.call<&Zoo::size_of>(std::string(1000, 'x'));
  EXPECT_EQ(waits(), 3u);
  dropped.cancel();
  EXPECT_EQ(failure(std::move(late)).kind, ErrorKind::deadline_exceeded);
  EXPECT_EQ(failure(std::move(dropped)).kind, ErrorKind::cancelled);
  EXPECT_EQ(waits(), 1u);
  world.end(id, false);
  world.place(id, 2, kZoo, 0);
  EXPECT_EQ(kept.get(), 1);
}

// Caller and actor share a lane: nothing travels, and the loss is seen inside of the call.
TEST(LocalRouteTest, RetriesOnTheSameLaneGoToTheNextIncarnation) {
  board.reset();
  World::Options options;
  options.join = Join::local;
  World world(options);
  Lane& lane = world.worker();
  ActorId id = world.spawn<Zoo>();
  Caller<Zoo> zoo(lane, id);
  auto call = [&](int x) {
    std::optional<Future<int>> made;
    World::on(lane, [&] { made = zoo.call_with<&Zoo::add>(retries(1), x); });
    return std::move(*made);
  };
  EXPECT_EQ(call(1).get(), 1);
  for (std::uint32_t incarnation = 2; incarnation < 5; ++incarnation) {
    world.forget(id);
    world.end(id, false);
    auto first = call(2), second = call(3);
    world.place(id, incarnation, kZoo, 0);
    EXPECT_EQ(first.get(), 2);
    EXPECT_EQ(second.get(), 5);
  }
}

TEST(LocalRouteTest, RetriesOutliveTheHandle) {
  board.reset();
  World::Options options;
  options.join = Join::local;
  World world(options);
  ActorId id = world.spawn<Zoo>();
  std::atomic<bool> sent{false};
  world.worker().post_function([&] {  // its end comes before the call, which waits in the lane's queue
    while (!sent) std::this_thread::yield();
    world.end(id, false);
  });
  auto call = Caller<Zoo>(world.driver(), id).call_with<&Zoo::add>(retries(1), 2);
  auto& routes = world.driver().routes();
  for (bool found = false; !found;)
    World::on(world.driver(), [&] { found = routes.of(id).state == Route::local; });
  World::on(world.driver(), [&] { routes.drop_handle(id); });
  sent = true;
  world.place(id, 2, kZoo, 0);
  EXPECT_EQ(call.get(), 2);
  World::on(world.driver(), [&] { EXPECT_EQ(routes.size(), 0u); });
}

TEST(LocalRouteTest, GoneWhileItsHandleIsDropped) {
  board.reset();
  World::Options options;
  options.join = Join::local;
  World world(options);
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  world.end(id, false);
  world.forget(id);
  World::on(world.driver(), [] {});
  std::vector<Future<int>> futures;
  {
    Caller<Zoo> zoo(world.driver(), id);
    for (int i = 0; i < 10; ++i) futures.push_back(zoo.call<&Zoo::legs>());
  }
  World::on(world.driver(), [&] { world.driver().routes().drop_handle(id); });
  ActorNews news = world.news_of(id, 1, ActorPhase::alive, "Zoo", 0);
  auto nowhere = std::make_shared<Endpoint>(*news.place);
  nowhere->lane = 0;  // the caller's own: what is not there is told at once
  news.place = nowhere;
  world.tell(news);
  // The first finds it gone; the others then wait for news, which is its death.
  EXPECT_EQ(failure(std::move(futures[0])).kind, ErrorKind::actor_died);
  news.phase = ActorPhase::dead;
  world.tell(news);
  for (std::size_t i = 1; i < futures.size(); ++i) {
    EXPECT_EQ(failure(std::move(futures[i])).kind, ErrorKind::actor_died);
  }
}

}  // namespace
}  // namespace troupe::test
