// The assignment of work items to the workers of a pool.
#include "actors/api/workers/assignment.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <map>
#include <random>
#include <vector>

namespace troupe::detail {
namespace {

constexpr std::int64_t kMs = 1'000'000;

struct Piece : WorkItem {
  explicit Piece(WorkKind& of) { kind = &of; }
};

class AssignmentTest : public testing::Test {
 protected:
  // Requests a worker and lets it join.
  void join(PlanMember& member) {
    plan.asked();
    plan.joined(member, now);
  }
  PlanMember* next() {
    auto turn = plan.local_candidate() != nullptr ? plan.next_local(now) : plan.next(now);
    last = turn ? turn->item : nullptr;
    return turn ? turn->member : nullptr;
  }

  Assignment plan{AssignmentRules()};
  WorkKind unknown, tiny{1'000}, small{50'000};
  std::int64_t now = 1;
  WorkItem* last = nullptr;
};

TEST_F(AssignmentTest, PrefersIdleWorkersAndTheMostRecentlyUsed) {
  PlanMember a, b;
  join(a);
  join(b);
  Piece first(small), second(small), third(small);
  plan.add(first, now);
  EXPECT_EQ(next(), &b);
  EXPECT_EQ(next(), nullptr);
  plan.ended(b, first, ++now, true);
  plan.add(second, now);
  EXPECT_EQ(next(), &b);
  plan.add(third, now);
  EXPECT_EQ(next(), &a);
}

TEST_F(AssignmentTest, TinyPiecesSkipTheQueueUntilTheBusyWorkerIsFull) {
  PlanMember worker;
  join(worker);
  Piece first(tiny);
  EXPECT_EQ(plan.add_to_busy_member(first), nullptr) << "the worker is idle";
  plan.add(first, now);
  ASSERT_EQ(next(), &worker);
  std::deque<Piece> pieces;
  while (plan.add_to_busy_member(pieces.emplace_back(tiny)) == &worker) EXPECT_EQ(plan.waiting(), 0U);
  EXPECT_EQ(worker.pieces, Assignment::kWake / tiny.ns);
}

TEST_F(AssignmentTest, NoPieceSkipsTheQueueIfThatWouldChangeItsTurnOrItsWorker) {
  PlanMember worker;
  join(worker);
  Piece running(tiny), larger(small), unmeasured(unknown), alone(tiny), placed(tiny), ordinary(tiny);
  plan.add(running, now);
  ASSERT_EQ(next(), &worker);
  alone.alone = true;
  placed.node = 2;
  for (Piece* piece : {&larger, &unmeasured, &alone, &placed})
    EXPECT_EQ(plan.add_to_busy_member(*piece), nullptr);
  plan.lend(1);
  EXPECT_EQ(plan.add_to_busy_member(ordinary), nullptr) << "a local slot is free";
  plan.lend(-1);
  plan.add(alone, now);
  EXPECT_EQ(plan.add_to_busy_member(ordinary), nullptr) << "another piece is waiting";
}

TEST_F(AssignmentTest, RepliesThatArriveInBatchesWakeNoSecondWorker) {
  constexpr int kBatch = 200;
  constexpr std::int64_t kCallerNs = 400;  // For each piece. The worker is much faster.
  PlanMember spare, worker;
  join(spare);
  join(worker);
  for (int batch = 0; batch < 20; ++batch) {
    std::vector<Piece> pieces(kBatch, Piece(tiny));
    for (Piece& piece : pieces) {
      plan.add(piece, now += kCallerNs);
      ASSERT_EQ(next(), &worker) << "in batch " << batch;
    }
    for (Piece& piece : pieces) plan.ended(worker, piece, now, true);
  }
}

TEST_F(AssignmentTest, TinyPiecesThatBecomeSlowAreNoticedWithinABatch) {
  PlanMember worker;
  join(worker);
  std::vector<Piece> pieces(200, Piece(tiny));
  for (Piece& piece : pieces) {
    plan.add(piece, now);
    ASSERT_EQ(next(), &worker);
  }
  for (int i = 0; i < 20; ++i) plan.ended(worker, pieces[i], now += 50'000, true);
  EXPECT_GE(tiny.ns, Assignment::kTiny);
}

TEST_F(AssignmentTest, APieceWaitsForItsNodeOnlyWhileThatHasCapacity) {
  PlanMember far, near;
  far.node = 1;
  near.node = 2;
  join(far);
  Piece first(unknown), second(unknown);
  first.node = second.node = 2;
  plan.add(first, now);
  plan.add(second, now);
  plan.node_capacity().asked(now);
  EXPECT_EQ(next(), nullptr) << "the head has not answered";
  plan.node_capacity().learned({{2, 1}}, now);
  EXPECT_EQ(next(), &far);
  EXPECT_EQ(last, &second);
  EXPECT_EQ(plan.to_request(now), 0U);
  ASSERT_EQ(plan.node_to_request(now), 2U);
  plan.node_capacity().requested(2);
  EXPECT_EQ(plan.node_to_request(now), 0U);
  plan.ended(far, second, now, true);
  EXPECT_EQ(next(), nullptr);
  plan.node_capacity().settled(2, true);
  join(near);
  EXPECT_EQ(next(), &near);
}

TEST_F(AssignmentTest, OnlyWorkKnownToBeShortIsSentAhead) {
  PlanMember a;
  join(a);
  std::array<Piece, 4> pieces{Piece(small), Piece(small), Piece(unknown), Piece(small)};
  for (Piece& piece : pieces) plan.add(piece, now);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(last, &pieces[1]);
  EXPECT_EQ(next(), nullptr) << "how long it takes is not known";
  plan.ended(a, pieces[0], now, true);
  EXPECT_EQ(next(), nullptr);
  plan.ended(a, pieces[1], now, true);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(next(), nullptr) << "what comes behind it may wait for long";
}

TEST_F(AssignmentTest, TinyWorkItemsWakeNoOtherWorkerUntilThereAreMany) {
  PlanMember a, b;
  join(a);
  join(b);
  std::vector<Piece> pieces(400, Piece(tiny));
  for (Piece& piece : pieces) plan.add(piece, now);
  int first = 0;
  while (next() == &b) ++first;
  EXPECT_GE(first, 100);
  EXPECT_LT(first, 400);
  EXPECT_EQ(a.pieces, 1);
}

TEST_F(AssignmentTest, WorkSentAheadToAWorkerIsLimited) {
  PlanMember a;
  join(a);
  WorkKind half{kMs};
  std::array<Piece, 3> pieces{Piece(half), Piece(half), Piece(half)};
  for (Piece& piece : pieces) plan.add(piece, now);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(next(), nullptr);
}

TEST_F(AssignmentTest, AnExclusiveWorkItemRunsAlone) {
  PlanMember a;
  join(a);
  Piece alone(small), other(small);
  alone.alone = true;
  plan.add(alone, now);
  plan.add(other, now);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(next(), nullptr);
  plan.ended(a, alone, now, true);
  EXPECT_EQ(next(), &a);
}

TEST_F(AssignmentTest, RequestsWorkersForWaitingWorkButNotForManyShortItems) {
  Piece first(unknown), second(unknown), third(unknown);
  EXPECT_EQ(plan.to_request(now), 0u);
  plan.add(first, now);
  EXPECT_EQ(plan.to_request(now), 1u);
  plan.asked();
  EXPECT_EQ(plan.to_request(now), 0u) << "one is enough for one piece";
  plan.add(second, now);
  plan.add(third, now);
  EXPECT_EQ(plan.to_request(now), 1u);
  plan.asked();
  EXPECT_EQ(plan.to_request(now), 0u) << "the first have not come yet";
  PlanMember a;
  plan.joined(a, now);
  EXPECT_EQ(next(), &a);
  unknown.ns = 1'000;
  EXPECT_EQ(plan.to_request(now), 0u) << "two pieces of a microsecond are worth no process";
}

TEST_F(AssignmentTest, IdleWorkersAreReleased) {
  PlanMember a, b;
  join(a);
  now += 100 * kMs;
  join(b);
  EXPECT_EQ(plan.to_release(now), nullptr);
  now += 950 * kMs;
  EXPECT_EQ(plan.to_release(now), &a);
  plan.left(a);
  EXPECT_EQ(plan.to_release(now), nullptr);
  EXPECT_EQ(plan.members(), 1u);
}

TEST_F(AssignmentTest, ConsumersOvertakeOtherPiecesInTheirOwnOrder) {
  std::array<Piece, 4> pieces{Piece(unknown), Piece(unknown), Piece(unknown), Piece(unknown)};
  plan.add(pieces[2], now);
  plan.add_consumer(pieces[0], now);
  plan.add(pieces[3], now);
  plan.add_consumer(pieces[1], now);
  plan.lend(1);
  EXPECT_EQ(plan.local_candidate(), &pieces[1]) << "a local slot still takes the newest";
  for (Piece& piece : pieces) EXPECT_EQ(plan.take_first(), &piece);
  EXPECT_EQ(plan.local_candidate(), nullptr);
}

TEST_F(AssignmentTest, ConsumersStarveNoPiece) {
  for (unsigned seed = 0; seed < 50; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    std::deque<Piece> pieces;
    std::map<const WorkItem*, std::size_t> due;  // The number of pieces that may start before it.
    std::size_t started = 0;
    auto start_one = [&] {
      auto found = due.find(plan.take_first());
      ASSERT_NE(found, due.end());
      EXPECT_LE(started++, found->second);
      due.erase(found);
    };
    for (int step = 0; step < 2000; ++step) {
      if (plan.waiting() > 0 && random() % 2 == 0) {
        start_one();
        continue;
      }
      Piece& piece = pieces.emplace_back(unknown);
      std::size_t ahead = plan.waiting();
      bool consumes = random() % (seed + 2) != 0;
      due[&piece] = started + ahead + (consumes ? 0 : (ahead + 1) * Assignment::kMaxOvertakes);
      if (consumes)
        plan.add_consumer(piece, now);
      else
        plan.add(piece, now);
    }
    while (plan.waiting() > 0) start_one();
    EXPECT_TRUE(due.empty());
  }
}

TEST_F(AssignmentTest, AWaitingFunctionRunsItsNewestChild) {
  Piece first(unknown), second(unknown), inner(unknown);
  plan.add(first, now);
  plan.add(second, now);
  EXPECT_EQ(next(), nullptr);
  plan.lend(1);
  EXPECT_EQ(next(), &plan.self());
  EXPECT_EQ(last, &second);
  EXPECT_EQ(next(), nullptr) << "one at a time";
  plan.add(inner, now);
  plan.lend(1);  // the second waits too
  EXPECT_EQ(next(), &plan.self());
  EXPECT_EQ(last, &inner);
  plan.ended(plan.self(), inner, now, true);
  plan.lend(-1);
  EXPECT_EQ(next(), nullptr);
}

TEST_F(AssignmentTest, OneQuickCallDoesNotMarkAFunctionAsShort) {
  PlanMember a;
  join(a);
  Piece trial(unknown), first(unknown), second(unknown);
  plan.add(trial, now);
  ASSERT_EQ(next(), &a);
  plan.ended(a, trial, ++now, true);
  plan.add(first, now);
  plan.add(second, now);
  EXPECT_EQ(next(), &a);
  EXPECT_EQ(next(), nullptr) << "it may wait for long";
  EXPECT_EQ(plan.to_request(now), 0u);
  EXPECT_EQ(plan.to_request(now + 25 * kMs), 1u) << "the first takes longer than was thought";
}

TEST_F(AssignmentTest, ANestedFunctionRequestsAnotherWorkerOnlyAfterTheDelay) {
  AssignmentRules rules;
  rules.timeout = 10 * kMs;
  Assignment nested(rules);
  Piece first(unknown), second(unknown);
  nested.lend(1);
  nested.add(first, now);
  nested.add(second, now);
  EXPECT_EQ(nested.next_local(now).item, &second);
  EXPECT_EQ(nested.local_candidate(), nullptr);
  EXPECT_EQ(nested.to_request(now + 9 * kMs), 0u);
  EXPECT_EQ(nested.to_request(now + 10 * kMs), 1u);
}

TEST_F(AssignmentTest, AFixedPoolKeepsItsSize) {
  AssignmentRules rules;
  rules.max = 3;
  rules.fixed = true;
  Assignment pool(rules);
  EXPECT_EQ(pool.to_request(now), 3u);
  PlanMember a;
  pool.asked();
  pool.joined(a, now);
  EXPECT_EQ(pool.to_request(now), 2u);
  now += 10'000 * kMs;
  EXPECT_EQ(pool.to_release(now), nullptr);
  pool.left(a);
  EXPECT_EQ(pool.to_request(now), 3u);
}

TEST_F(AssignmentTest, TheDurationEstimateQuicklyFollowsSlowCalls) {
  PlanMember a;
  join(a);
  Piece piece(small);
  for (int i = 0; i < 3; ++i) {
    plan.add(piece, now);
    ASSERT_EQ(next(), &a);
    now += 10 * kMs;
    plan.ended(a, piece, now, true);
  }
  EXPECT_GT(small.ns, 8 * kMs);
}

}  // namespace
}  // namespace troupe::detail
