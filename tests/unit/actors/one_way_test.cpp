// One-way messages: which of them may be lost, and who is told.
#include <gtest/gtest.h>

#include <optional>

#include "runtime/call/one_ways.h"
#include "runtime/call/route.h"
#include "tests/unit/actors/zoo.h"

namespace troupe::test {
namespace {

using Runs = OneWays::Runs;
const ClassTable& kZoo = detail::TableOf<Zoo>::table;
const ActorId kNobody;

TEST(OneWays, WhatAPingHasPassedIsNotLost) {
  ActorId a = actor_of({1}, 1), b = actor_of({1}, 2);
  OneWays count;
  EXPECT_FALSE(count.begin_ping());
  count.sent(a);
  EXPECT_TRUE(count.begin_ping());
  for (int i = 0; i < 3; ++i) count.sent(a);
  count.sent(b);
  EXPECT_FALSE(count.begin_ping());  // one at a time
  count.answered();
  EXPECT_EQ(count.open(), 4u);
  EXPECT_TRUE(count.begin_ping());
  count.sent(b);
  EXPECT_FALSE(count.cut_off());  // the ping's own end brings the verdict
  count.sent(a);                  // to the next incarnation
  EXPECT_EQ(count.take_lost(), (Runs{{a, 3}, {b, 2}}));
  EXPECT_EQ(count.open(), 1u);
  EXPECT_TRUE(count.begin_ping());
  count.answered();
  EXPECT_EQ(count.open(), 0u);
  EXPECT_FALSE(count.cut_off());
}

TEST(OneWays, WhereNoPingIsUnderWayTheEndAsksForOne) {
  OneWays count;
  count.sent({});
  EXPECT_TRUE(count.cut_off());
  EXPECT_FALSE(count.cut_off());
  EXPECT_FALSE(count.came_back({}));
  EXPECT_EQ(count.take_lost(), (Runs{{ActorId{}, 2}}));
}

TEST(OneWays, SendersAreBounded) {
  OneWays count;
  for (std::uint64_t i = 0; i < 1000; ++i) count.sent(actor_of({1}, i % 7));
  count.cut_off();
  Runs lost = count.take_lost();
  EXPECT_EQ(lost.size(), OneWays::kMostRuns);
  std::uint64_t all = 0;
  for (auto [sender, n] : lost) all += n;
  EXPECT_EQ(all, 1000u);
}

TEST(OneWays, OneThatWasRefusedIsNotCountedTwice) {
  ActorId a = actor_of({1}, 1), b = actor_of({1}, 2);
  OneWays count;
  EXPECT_EQ(count.refused(), OneWays::Sender{});
  count.sent(a);
  count.sent(b);
  count.sent(b);
  EXPECT_TRUE(count.begin_ping());
  EXPECT_EQ(count.refused(), a);
  count.cut_off();
  EXPECT_EQ(count.take_lost(), (Runs{{b, 2}}));
}

class OneWayTest : public ::testing::TestWithParam<Join> {
 protected:
  void SetUp() override { board.reset(); }
  World::Options options(int workers) {
    World::Options out;
    out.join = GetParam();
    out.workers = workers;
    return out;
  }
  // A call that does not end by itself, when it has begun: it waits for an actor that never comes.
  static Future<void> busy(World& world, Caller<Zoo>& zoo) {
    int before = world.questions;
    auto call = zoo.call<&Zoo::wait_and_see>(actor_of({7}, 1000).value);
    while (world.questions < before + 2) std::this_thread::yield();
    return call;
  }
  // Waits until the lane knows that all its messages have been run.
  static void settle(World& world, ActorId id) {
    for (bool open = true; open;) {
      World::on(world.driver(), [&] {
        const auto& tells = world.driver().routes().of(id).tells;
        open = tells != nullptr && (tells->count.open() > 0 || tells->count.pinging());
      });
    }
  }
};
INSTANTIATE_TEST_SUITE_P(, OneWayTest, ::testing::Values(Join::ring, Join::tcp, Join::local),
                         [](const auto& info) {
                           return info.param == Join::ring  ? "Ring"
                                  : info.param == Join::tcp ? "Tcp"
                                                            : "Local";
                         });

TEST_P(OneWayTest, ThoseThatRanAreNotLost) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  for (int i = 0; i < 1000; ++i) zoo.tell<&Zoo::note>(i);
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  settle(world, id);
  world.make_again(id, 2, kZoo, 1);
  EXPECT_EQ((zoo.call_with<&Zoo::legs>(retries(1)).get()), 4);
  zoo.tell<&Zoo::note>(1000);
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  settle(world, id);
  EXPECT_EQ(world.lost_of(kNobody, id).count, 0u);
  EXPECT_EQ(board.get(&Board::log).size(), 1001u);
}

// They lie in the mailbox of an actor that ends, and are not given to the next incarnation.
TEST_P(OneWayTest, TheMailboxOfAnIncarnationThatEndsIsLost) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto first = busy(world, zoo);
  for (int i = 0; i < 7; ++i) zoo.tell<&Zoo::note>(i);
  auto behind = zoo.call<&Zoo::legs>();
  World::on(world.driver(), [] {});  // all are sent
  world.make_again(id, 2, kZoo, 0);
  EXPECT_EQ(failure(std::move(behind)).kind, ErrorKind::actor_died);
  EXPECT_EQ(failure(std::move(first)).kind, ErrorKind::actor_died);
  while (world.lost_of(kNobody, id).count < 7) std::this_thread::yield();
  EXPECT_EQ((zoo.call_with<&Zoo::legs>(retries(1)).get()), 4);
  EXPECT_EQ(world.lost_of(kNobody, id).count, 7u);
  EXPECT_EQ(world.lost_of(kNobody, id).why.kind, ErrorKind::actor_died);
  EXPECT_TRUE(board.get(&Board::log).empty());
}

TEST_P(OneWayTest, ThoseMadeAfterARestartReachTheNextIncarnation) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  // Nobody tells of its end.
  World::on(world.worker(0), [&] { world.worker(0).actors().at(id)->callers() = Callers(); });
  world.make_again(id, 2, kZoo, 1);
  zoo.tell<&Zoo::note>(1);
  while (world.lost_of(kNobody, id).count < 1) std::this_thread::yield();
  zoo.tell<&Zoo::note>(2);
  board.await([] { return !board.log.empty(); });
  EXPECT_EQ(board.get(&Board::log), std::vector<int>{2});
  EXPECT_EQ(world.lost_of(kNobody, id).count, 1u);
}

// The ping was answered before the actor ended, and both are read at once.
TEST_P(OneWayTest, AnAnswerReadWithTheEndCoversOnlyWhatWasBeforeIt) {
  if (GetParam() != Join::ring) GTEST_SKIP() << "needs a link that delivers at once";
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  EXPECT_EQ((zoo.call<&Zoo::legs>().get()), 4);
  world.forget(id);
  std::optional<Future<int>> first;
  World::on(world.driver(), [&] {
    zoo.tell<&Zoo::note>(0);  // the ping follows
    first = zoo.call<&Zoo::block>(1);
    for (int i = 1; i <= 3; ++i) zoo.tell<&Zoo::note>(i);
    world.driver().publish();
    board.await([] { return board.arrived > 0; });
    world.driver().routes().incarnation_over(id, 1);
  });
  world.place(id, 2, kZoo, 1);
  EXPECT_EQ(failure(std::move(*first)).kind, ErrorKind::actor_died);
  while (world.lost_of(kNobody, id).count < 3) std::this_thread::yield();
  EXPECT_EQ(world.lost_of(kNobody, id).count, 3u);
}

// Its owner hears of the actor's end, and that is enough.
TEST_P(OneWayTest, ThoseToADeadActorAreNotTold) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto first = busy(world, zoo);
  for (int i = 0; i < 7; ++i) zoo.tell<&Zoo::note>(i);
  World::on(world.driver(), [] {});
  world.end(id);
  EXPECT_EQ(failure(std::move(first)).kind, ErrorKind::actor_died);
  EXPECT_EQ(failure(zoo.call<&Zoo::legs>()).kind, ErrorKind::actor_died);
  zoo.tell<&Zoo::note>(7);
  World::on(world.driver(), [] {});
  EXPECT_EQ(world.lost_of(kNobody, id).count, 0u);
}

// The head may tell that before anybody asks.
TEST_P(OneWayTest, NorThoseToOneWhoseDeathIsToldFirst) {
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto first = busy(world, zoo);
  for (int i = 0; i < 7; ++i) zoo.tell<&Zoo::note>(i);
  World::on(world.driver(), [] {});
  world.forget(id);
  World::on(world.driver(), [&] {
    world.driver().routes().incarnation_over(
        id, 1, std::make_shared<const Error>(ErrorKind::actor_died, "signal 9"), true);
  });
  world.end(id);
  EXPECT_EQ(failure(std::move(first)).kind, ErrorKind::actor_died);
  EXPECT_EQ(failure(zoo.call<&Zoo::legs>()).kind, ErrorKind::actor_died);
  World::on(world.driver(), [] {});
  EXPECT_EQ(world.lost_of(kNobody, id).count, 0u);
}

TEST_P(OneWayTest, ALinkThatBreaksMayLoseThem) {
  if (GetParam() == Join::local) GTEST_SKIP() << "no link";
  World world(options(2));
  OpenAtEnd open_at_end;
  ActorId id = world.spawn<Zoo>(0);
  Caller<Zoo> zoo(world.driver(), id);
  auto first = zoo.call<&Zoo::block>(1);
  board.await([] { return board.arrived > 0; });
  for (int i = 0; i < 3; ++i) zoo.tell<&Zoo::note>(i);
  World::on(world.driver(), [] {});  // all are sent
  world.cut_noticed(0);
  world.verdict();  // it lives
  EXPECT_EQ(failure(std::move(first)).kind, ErrorKind::unavailable);
  while (world.lost_of(kNobody, id).count < 3) std::this_thread::yield();
  EXPECT_EQ(world.lost_of(kNobody, id).count, 3u);
  EXPECT_EQ(world.lost_of(kNobody, id).why.kind, ErrorKind::unavailable);
}

TEST_P(OneWayTest, ThoseThatCannotBeSentAreLostAtOnce) {
  World world(options(1));
  OpenAtEnd open_at_end;
  ActorId id = actor_of({7}, 99);
  ActorNews news;
  news.actor = id;
  news.infeasible = true;
  news.failure = std::make_shared<const Error>(Error(ErrorKind::infeasible, "no node has 9 gpus"));
  world.tell(news);
  Caller<Zoo> zoo(world.driver(), id);
  zoo.tell<&Zoo::note>(1);
  while (world.lost_of(kNobody, id).count < 1) std::this_thread::yield();
  EXPECT_EQ(world.lost_of(kNobody, id).why.message, "no node has 9 gpus");
}

}  // namespace
}  // namespace troupe::test
