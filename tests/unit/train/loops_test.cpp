// The decisions about a user's training loop, which are pure functions.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "actors/train/loops/attempt_state.h"
#include "actors/train/loops/checkpoint_index.h"

namespace troupe::train {
namespace {

using Cause = RankFailure::Cause;
using Causes = std::vector<std::pair<std::uint32_t, Cause>>;

constexpr std::int64_t kHangTimeout = 10'000;

RankUpdate entered(std::uint32_t rank, std::uint64_t collectives) { return {rank, 0, {{0, collectives}}}; }

RankUpdate raised(std::uint32_t rank, std::uint64_t collectives, bool may_follow_a_peer) {
  RankUpdate update = entered(rank, collectives);
  update.end = {"traceback", may_follow_a_peer};
  return update;
}

Causes causes_at(const AttemptState& state, std::int64_t now) {
  Causes causes;
  for (const RankFailure& one : state.failures(now, kHangTimeout)) causes.emplace_back(one.rank, one.cause);
  return causes;
}

TEST(TrainingLoops, AReportIsCompleteOnlyWithAllRanksInAnyOrderOfArrival) {
  for (unsigned seed = 0; seed < 50; ++seed) {
    std::vector<RankUpdate> updates;
    for (std::uint32_t rank = 0; rank < 3; ++rank)
      for (std::uint64_t number = 7; number < 11; ++number)
        updates.push_back(
            {.rank = rank, .next_report = number + 1, .report = RankReport{number, std::to_string(rank)}});
    std::ranges::shuffle(updates, std::mt19937(seed));
    AttemptState state(3, 7, 0);
    std::map<std::uint64_t, int> arrived;
    std::uint64_t expected = 7;
    for (const RankUpdate& update : updates) {
      state.add(update, 0);
      ++arrived[update.next_report - 1];
      for (; arrived[expected] == 3; ++expected)
        EXPECT_EQ(state.take_report().value_or(std::vector<RankReport>(3)).at(2).number, expected);
      EXPECT_FALSE(state.take_report());
    }
    EXPECT_EQ(expected, 11U);
  }
}

TEST(TrainingLoops, ADeathPrecedesTheErrorsOfItsPeers) {
  AttemptState state(2, 0, 0);
  state.add(raised(0, 5, true), 100);
  EXPECT_EQ(causes_at(state, 200), Causes());
  state.note_death(1, "killed", 300);
  EXPECT_EQ(causes_at(state, 300), (Causes{{1, Cause::died}, {0, Cause::exception}}));
}

TEST(TrainingLoops, ARankThatCatchesUpIsNotBlamedForAnException) {
  AttemptState state(2, 0, 0);
  state.add(raised(0, 5, true), 100);
  state.add(entered(1, 4), 200);
  EXPECT_EQ(causes_at(state, 5'000), (Causes{{1, Cause::hung}, {0, Cause::exception}}));
  state.add(entered(1, 5), 300);
  EXPECT_EQ(causes_at(state, 300), (Causes{{0, Cause::exception}}));
}

TEST(TrainingLoops, ARankIsHungOnlyWhileAnotherWaitsForIt) {
  AttemptState state(2, 0, 0);
  auto beat = [&](std::uint64_t first, std::uint64_t second, std::int64_t now) {
    state.add(entered(0, first), now);
    state.add(entered(1, second), now);
    return causes_at(state, now);
  };
  EXPECT_EQ(beat(3, 3, 0), Causes());
  EXPECT_EQ(beat(3, 3, 5 * kHangTimeout), Causes());
  EXPECT_EQ(beat(4, 3, 6 * kHangTimeout), Causes());
  EXPECT_EQ(beat(4, 3, 7 * kHangTimeout), (Causes{{1, Cause::hung}}));
}

TEST(TrainingLoops, AnUploadHasALimit) {
  AttemptState state(1, 0, 0);
  state.add({0, 1}, 0);
  state.add({0, 1}, kHangTimeout);
  EXPECT_EQ(causes_at(state, kHangTimeout), (Causes{{0, Cause::uploading}}));
}

TEST(TrainingLoops, TheIndexKeepsTheBestCheckpointsAndTheLatest) {
  CheckpointIndex index{
      {{0, "a", "{}", 9}, {1, "b", "{}", std::nullopt}, {2, "c", "{}", 3}, {3, "d", "{}", 1}}};
  EXPECT_EQ(index.keep(1), (std::vector<std::string>{"b", "c"}));
  EXPECT_EQ(CheckpointIndex::parse(index.to_text(), "").to_text(), index.to_text());
  for (const char* text : {"", R"({"version": 2})", R"({"version": 1, "checkpoints": [{"name": "../a"}]})"})
    EXPECT_THROW(CheckpointIndex::parse(text, "here"), InvalidArgument) << text;
}

}  // namespace
}  // namespace troupe::train
