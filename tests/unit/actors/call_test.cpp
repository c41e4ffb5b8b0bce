// Calls between lanes over rings, TCP and within the process, against a directory that says what the test
// wants.
#include <gtest/gtest.h>

#include "tests/unit/actors/zoo.h"

namespace troupe::test {
namespace {

using namespace std::chrono_literals;

// At the root of what failed.
void expect_cycle(const Error& error) {
  const Error* root = &error;
  while (root->cause) root = root->cause.get();
  EXPECT_EQ(root->kind, ErrorKind::cycle) << error.describe();
}

class CallTest : public ::testing::TestWithParam<Join> {
 protected:
  void SetUp() override { board.reset(); }
  World::Options options(int workers = 1, bool hand_off = false) {
    World::Options out;
    out.join = GetParam();
    out.workers = workers;
    out.hand_off = hand_off;
    return out;
  }
};
INSTANTIATE_TEST_SUITE_P(, CallTest, ::testing::Values(Join::ring, Join::tcp, Join::local),
                         [](const auto& info) {
                           return info.param == Join::ring  ? "Ring"
                                  : info.param == Join::tcp ? "Tcp"
                                                            : "Local";
                         });

TEST_P(CallTest, ValuesOfManyKinds) {
  World world(options());
  OpenAtEnd open_at_end;
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>());
  EXPECT_EQ((zoo.call<&Zoo::add>(3).get()), 3);
  EXPECT_EQ((zoo.call<&Zoo::sum>().get()), 3);
  EXPECT_EQ((zoo.call<&Zoo::move_point>(Point{1, 2.5, "p"}).get()), (Point{2, 5, "p!"}));
  std::vector<std::unique_ptr<int>> more;
  more.push_back(std::make_unique<int>(4));
  more.push_back(std::make_unique<int>(2));
  EXPECT_EQ(*(zoo.call<&Zoo::move_only>(std::make_unique<std::string>("n"), std::move(more)).get()), "n42");
  EXPECT_EQ((zoo.call<overload<int(int)>(&Zoo::over)>(5).get()), 5);
  EXPECT_EQ((zoo.call<overload<std::string(const std::string&) const>(&Zoo::over)>("ab").get()), "abab");
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  EXPECT_EQ((zoo.call<&Zoo::years>().get()), 7);
  EXPECT_EQ((zoo.call<&Zoo::big>(3u << 20).get().size()), 3u << 20);
  EXPECT_EQ((zoo.call<&Zoo::size_of>(std::string(5u << 20, 'y')).get()), 5u << 20);
}

TEST_P(CallTest, OneHandlesCallsRunInOrder) {
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>();
  world.forget(id);  // the first ones wait for the directory
  Caller<Zoo> zoo(world.driver(), id);
  std::vector<Future<void>> futures;
  for (int i = 0; i < 3000; ++i) {
    if (i == 1000) world.tell(world.news_of(id, 1, ActorPhase::alive, "Zoo", 0));
    futures.push_back(zoo.call<&Zoo::note>(i));
  }
  when_all(std::move(futures)).get();
  auto log = board.get(&Board::log);
  ASSERT_EQ(log.size(), 3000u);
  for (int i = 0; i < 3000; ++i) ASSERT_EQ(log[static_cast<std::size_t>(i)], i);
}

TEST_P(CallTest, ManyOutstanding) {
  World world(options());
  OpenAtEnd open_at_end;
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>());
  std::vector<Future<int>> futures;
  for (int i = 0; i < 50'000; ++i) futures.push_back(zoo.call<&Zoo::add>(1));
  for (int i = 0; i < 50'000; ++i) ASSERT_EQ(futures[static_cast<std::size_t>(i)].get(), i + 1);
}

TEST_P(CallTest, ThenAndCombinations) {
  World world(options(2));
  OpenAtEnd open_at_end;
  Caller<Zoo> a(world.driver(), world.spawn<Zoo>(0)), b(world.driver(), world.spawn<Zoo>(1));
  EXPECT_EQ((a.call<&Zoo::add>(1)
                 .then([](int x) { return x + 1; })
                 .then([](int x) { return std::to_string(x); })
                 .get()),
            "2");
  EXPECT_EQ((a.call<&Zoo::add>(1).then([&](int x) { return b.call<&Zoo::add>(x); }).get()), 2);
  Error thrown = failure(a.call<&Zoo::add>(1).then([](int) -> int { throw TooBig("in then"); }));
  EXPECT_EQ(thrown.message, "in then");
  auto both = when_all(a.call<overload<int(int)>(&Zoo::over)>(1), b.call<&Zoo::legs>()).get();
  EXPECT_EQ(both, std::make_tuple(1, 4));
  std::vector<Future<int>> race;
  race.push_back(a.call<&Zoo::block>(1));
  race.push_back(b.call<&Zoo::legs>());
  auto first = when_any(std::move(race)).get();
  EXPECT_EQ(first.index, 1u);
  board.set([] { ++board.passes; });
  std::vector<Future<int>> mixed;
  mixed.push_back(a.call<&Zoo::legs>());
  mixed.push_back(b.call<&Zoo::fail>("one of two"));
  EXPECT_EQ(failure(when_all(std::move(mixed))).message, "one of two");
}

TEST_P(CallTest, MethodsThatAnswerLater) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId a = world.spawn<Zoo>(0), b = world.spawn<Zoo>(1), c = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), a);
  EXPECT_EQ((zoo.call<&Zoo::pass_on>(b.value, 9).get()), 9);
  EXPECT_EQ((zoo.call<&Zoo::ask_softly>(std::vector{b.value, c.value}).get()), 3);
  EXPECT_EQ((zoo.call<&Zoo::sum_of_all>(std::vector{b.value, c.value}).get()), 10 + 1);
  EXPECT_EQ((zoo.call<&Zoo::ask>(std::vector{b.value}).get()), 2);
}

TEST_P(CallTest, LightActorsThatBlockLendTheirLane) {
  World world(options(2, true));
  OpenAtEnd open_at_end;
  std::vector<ActorId> ids;
  for (int i = 0; i < 8; ++i) ids.push_back(world.spawn<Zoo>(i % 2));
  for (int round = 0; round < 100; ++round) {
    std::vector<Future<int>> futures;
    for (std::size_t i = 0; i + 3 < ids.size(); i += 4) {
      std::vector<std::uint64_t> chain = {ids[i + 1].value, ids[i + 2].value, ids[i + 3].value};
      futures.push_back(Caller<Zoo>(world.driver(), ids[i]).call<&Zoo::ask>(chain));
    }
    for (auto& future : futures) ASSERT_EQ(future.get(), 4);
  }
}

TEST_P(CallTest, ACycleIsReportedWithItsChain) {
  for (bool hand_off : {false, true}) {
    World world(options(2, hand_off));
    OpenAtEnd open_at_end;
    ActorId a = world.spawn<Zoo>(0), b = world.spawn<Zoo>(1);
    Error hard = failure(Caller<Zoo>(world.driver(), a).call<&Zoo::ask>(std::vector{b.value, a.value}));
    Error soft =
        failure(Caller<Zoo>(world.driver(), a).call<&Zoo::ask_softly>(std::vector{b.value, a.value}));
    Error future =
        failure(Caller<Zoo>(world.driver(), a).call<&Zoo::ask_by_future>(std::vector{b.value, a.value}));
    Error later =
        failure(Caller<Zoo>(world.driver(), a).call<&Zoo::ask_and_add>(std::vector{b.value, a.value}));
    for (const Error* error : {&hard, &soft, &future, &later}) {
      expect_cycle(*error);
      EXPECT_NE(error->describe().find(to_string(a) + " -> " + to_string(b) + " -> " + to_string(a)),
                std::string::npos)
          << error->describe();
    }
  }
}

TEST_P(CallTest, ACycleIsReportedWhenItsLastMemberBeginsToWait) {
  for (bool hand_off : {false, true}) {
    World world(options(2, hand_off));
    OpenAtEnd open_at_end;
    ActorId a = world.spawn<Zoo>(0), b = world.spawn<Zoo>(1);
    expect_cycle(failure(Caller<Zoo>(world.driver(), a).call<&Zoo::ask_late>(b.value)));
  }
}

// None of the calls was made because of another: each actor was called from outside, and then called the
// next. One of them is told; with it the others go on.
TEST_P(CallTest, ACycleOfCallsThatBeganApartIsReported) {
  for (int size : {2, 3}) {
    for (bool hand_off : {false, true}) {
      board.reset();
      World world(options(size, hand_off));
      OpenAtEnd open_at_end;
      std::vector<ActorId> zoos;
      for (int i = 0; i < size; ++i) zoos.push_back(world.spawn<Zoo>(i));
      std::vector<Future<int>> calls;
      for (int i = 0; i < size; ++i) {
        Caller<Zoo> zoo(world.driver(), zoos[static_cast<std::size_t>(i)]);
        std::uint64_t next = zoos[static_cast<std::size_t>((i + 1) % size)].value;
        calls.push_back(zoo.call<&Zoo::ask_in_a_round>(next, size));
      }
      int told = 0;
      for (auto& call : calls) {
        try {
          EXPECT_EQ(call.get(), 4);
        } catch (const Failure& failed) {
          ++told;
          expect_cycle(failed.error());
          std::string chain;
          for (ActorId id : zoos) chain += to_string(id) + " -> ";
          EXPECT_NE(failed.error().describe().find(chain + to_string(zoos[0])), std::string::npos)
              << failed.error().describe();
        }
      }
      EXPECT_EQ(told, 1);
    }
  }
}

// Nobody waits for a one-way call, and who waits for a while only goes on by itself.
TEST_P(CallTest, WhatLooksLikeACycleGoesOn) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId a = world.spawn<Zoo>(0), b = world.spawn<Zoo>(1);
  Caller<Zoo> first(world.driver(), a), second(world.driver(), b);
  EXPECT_EQ((first.call<&Zoo::ask_to_tell>(b.value).get()), 1);
  board.await([] { return !board.log.empty(); });
  auto patient = first.call<&Zoo::ask_patiently>(b.value);
  auto blocked = second.call<&Zoo::ask_in_a_round>(a.value, 2);
  EXPECT_EQ(patient.get(), -1);
  EXPECT_EQ(blocked.get(), 4);
}

// It is one only where the wait cannot end before the call that comes back.
TEST_P(CallTest, AWaitForSeveralCallsIsACycleWhenItNeedsTheOneThatComesBack) {
  for (int wait : {Zoo::other, Zoo::first, Zoo::both}) {
    board.reset();
    World world(options(3));
    OpenAtEnd open_at_end;
    ActorId a = world.spawn<Zoo>(0), visitor = world.spawn<Zoo>(1), blocker = world.spawn<Zoo>(2);
    auto answer = Caller<Zoo>(world.driver(), a).call<&Zoo::ask_two>(visitor.value, blocker.value, wait);
    if (wait == Zoo::both) {
      Error error = failure(std::move(answer));
      expect_cycle(error);
      continue;
    }
    board.await([] { return board.arrived > 0; });
    std::this_thread::sleep_for(20ms);  // in which the visit may come
    board.set([] { ++board.passes; });
    EXPECT_EQ(answer.get(), 7);
    board.await([] { return !board.log.empty(); });
    EXPECT_EQ(board.log, std::vector{4});
  }
}

TEST_P(CallTest, ACallBackThatNobodyWaitsForIsNoCycle) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId a = world.spawn<Zoo>(0), b = world.spawn<Zoo>(1);
  EXPECT_EQ((Caller<Zoo>(world.driver(), a).call<&Zoo::subscribe>(b.value).get()), 1);
  board.await([] { return !board.log.empty(); });
  EXPECT_EQ(board.log, std::vector{5});
}

TEST_P(CallTest, ContinuationsAreCodeOfTheirActorAndEndWithIt) {
  World world(options());
  ActorId id = world.spawn<Zoo>();
  int number = static_cast<int>(id.value - actor_of({7}, 0).value);
  for (bool ended : {false, true}) {
    EXPECT_EQ((Caller<Zoo>(world.driver(), id).call<&Zoo::go_on_later>().get()), 1);
    if (ended) world.end(id);
    World::on(world.worker(), [] {
      later->value = 3;
      later->finish_value();
    });
    if (!ended) board.await([] { return !board.log.empty(); });
    World::on(world.worker(), [] { later = nullptr; });  // a turn after
    EXPECT_EQ(board.get(&Board::log), std::vector{number});
  }
}

TEST_P(CallTest, ContinuationsRunInConstructorsAndDestructors) {
  World world(options(2));
  Foundling::friend_id = world.spawn<Zoo>(1).value;
  ActorId id = world.spawn<Foundling>();
  EXPECT_EQ((Caller<Foundling>(world.driver(), id).call<&Foundling::legs>().get()), 5);
  world.end(id);
  EXPECT_EQ(board.get(&Board::log), std::vector{5});
}

TEST_P(CallTest, ACycleThroughAStreamIsReported) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId a = world.spawn<Zoo>(0), b = world.spawn<Zoo>(1);
  Error error = failure(Caller<Zoo>(world.driver(), a).call<&Zoo::read_items>(b.value));
  expect_cycle(error);
}

TEST_P(CallTest, ACycleThroughAContinuationIsReported) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId a = world.spawn<Zoo>(0), visitor = world.spawn<Zoo>(1);
  Error error = failure(Caller<Zoo>(world.driver(), a).call<&Zoo::answer_after_visit>(visitor.value));
  expect_cycle(error);
}

// What a continuation waits for does not take the place of what the method waits for.
TEST_P(CallTest, ACycleIsReportedThoughAContinuationHasWaited) {
  for (bool hand_off : {false, true}) {
    board.reset();
    World world(options(3, hand_off));
    OpenAtEnd open_at_end;
    ActorId a = world.spawn<Zoo>(0), quick = world.spawn<Zoo>(1), visitor = world.spawn<Zoo>(2);
    Error error = failure(Caller<Zoo>(world.driver(), a).call<&Zoo::wait_beside>(quick.value, visitor.value));
    expect_cycle(error);
  }
}

TEST_P(CallTest, StartBelongsToTheProgram) {
  World world(options());
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>());
  EXPECT_NE(failure(zoo.call<&Zoo::start_aside>()).message.find("troupe::start()"), std::string::npos);
}

TEST_P(CallTest, ConcurrentClassesInterleave) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId helper = world.spawn<Zoo>(1);
  Caller<Meeting> meeting(world.driver(), world.spawn<Meeting>(0));
  auto first = meeting.call<&Meeting::meet>(helper.value, 1);
  EXPECT_GE((meeting.call<&Meeting::present>().get()), 1);
  board.set([] { ++board.passes; });
  EXPECT_EQ(first.get(), 1);
}

TEST_P(CallTest, ExceptionsKeepTypeMessageAndBacktrace) {
  World world(options());
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>();
  Caller<Zoo> zoo(world.driver(), id);
  Error error = failure(zoo.call<&Zoo::fail>("too big by far"));
  EXPECT_EQ(error.kind, ErrorKind::actor_error);
  EXPECT_EQ(error.message, "too big by far");
  EXPECT_EQ(error.type, "troupe::test::TooBig");
  EXPECT_EQ(error.actor, id);
  EXPECT_EQ(error.incarnation, 1u);
  EXPECT_FALSE(error.backtrace.empty());
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
}

TEST_P(CallTest, DeadlinesEndWaitingAndQueuedCalls) {
  World world(options());
  OpenAtEnd open_at_end;
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>());
  auto running = zoo.call_with<&Zoo::block>(deadline(30ms), 1);
  auto queued = zoo.call_with<&Zoo::add>(deadline(10ms), 1);
  EXPECT_EQ(failure(std::move(queued)).kind, ErrorKind::deadline_exceeded);
  EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::deadline_exceeded);
  board.set([] { ++board.passes; });
  EXPECT_EQ((zoo.call<&Zoo::sum>().get()), 0) << "the queued call ran although its deadline had passed";
  // The method itself sees that its time is over.
  auto spinning = zoo.call_with<&Zoo::until_cancelled>(deadline(5ms));
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  EXPECT_TRUE(board.get(&Board::saw_cancel));
}

TEST_P(CallTest, CancelRunningAndQueued) {
  World world(options());
  OpenAtEnd open_at_end;
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>());
  auto running = zoo.call<&Zoo::block>(1);
  board.await([] { return board.arrived > 0; });
  auto queued = zoo.call<&Zoo::add>(5);
  queued.cancel();
  EXPECT_EQ(failure(std::move(queued)).kind, ErrorKind::cancelled);
  board.set([] { ++board.passes; });
  EXPECT_EQ(running.get(), 1);
  if (GetParam() != Join::local) {
    EXPECT_EQ((zoo.call<&Zoo::sum>().get()), 0) << "a cancelled call ran";
  }
}

// The word waits until the actor reads again.
TEST_P(CallTest, AFullLinkLosesNoCancel) {
  if (GetParam() == Join::local) GTEST_SKIP() << "no link";
  World::Options small = options();
  small.backlog = 1 << 20;
  World world(small);
  OpenAtEnd open_at_end;
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>());
  auto running = zoo.call<&Zoo::block_until_cancelled>();
  board.await([] { return board.arrived > 0; });
  std::vector<Future<std::size_t>> behind;
  for (std::size_t size : {1 << 19, 1 << 14, 1 << 8, 0}) {
    do behind.push_back(zoo.call<&Zoo::size_of>(std::string(size, 'x')));
    while (!behind.back().ready());
    EXPECT_EQ(failure(std::move(behind.back())).kind, ErrorKind::overloaded);
    behind.pop_back();
  }
  ASSERT_GT(behind.size(), 20u);
  for (std::size_t i = 1; i <= 10; ++i) behind[behind.size() - i].cancel();  // these take what room is left
  running.cancel();
  EXPECT_EQ(failure(std::move(running)).kind, ErrorKind::cancelled);
  board.set([] { ++board.passes; });
  board.await([] { return board.saw_cancel; });
  EXPECT_EQ(behind.front().get(), std::size_t{1 << 19});
}

// A suspended method learns of it when it goes on.
TEST_P(CallTest, CancelASuspendedMethod) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId helper = world.spawn<Zoo>(1);
  Caller<Zoo> zoo(world.driver(), world.spawn<Zoo>(0)), other(world.driver(), world.spawn<Zoo>(0));
  EXPECT_EQ((other.call<&Zoo::legs>().get()), 4);
  auto suspended = zoo.call<&Zoo::wait_and_see>(helper.value);
  board.await([] { return board.arrived > 0; });
  suspended.cancel();
  EXPECT_EQ(failure(std::move(suspended)).kind, ErrorKind::cancelled);
  // The answer of another actor on the same link comes from behind the cancellation.
  EXPECT_EQ((other.call<&Zoo::legs>().get()), 4);
  board.await([] { return board.ended > 0; });
  EXPECT_TRUE(board.get(&Board::saw_cancel));
}

}  // namespace
}  // namespace troupe::test
