// Which trials a sweep starts, and which of their reports count.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "actors/sweep/search/random.h"
#include "actors/sweep/state/sweep_state.h"

namespace troupe::sweep {
namespace {

class Driven {
 public:
  explicit Driven(const std::string& keys, const std::string& parameters = "{x: {min: 0.0, max: 1.0}}")
      : plan(read_plan(
            {"s", "{program: a, method: random, parameters: " + parameters + ", " + keys + "}", "/", {}})),
        state(plan) {}

  // Returns 0 if no trial can start.
  std::uint32_t start() {
    std::optional<Record> record = state.next();
    if (record) state.apply(*record);
    return record ? record->trial : 0;
  }
  void report(std::uint32_t number, Report given) {
    state.judge(number, trial(number).attempt, std::move(given), 0);
  }
  void report(std::uint32_t number, std::int64_t step, double loss) {
    report(number, {step, {{"loss", loss}}});
  }
  void end(std::uint32_t number, Ending ending = Ending::complete) {
    Record record;
    record.kind = Record::Kind::end;
    record.trial = number;
    record.attempt = trial(number).attempt;
    record.ending = ending;
    state.apply(record);
  }
  void reopen(std::uint32_t max_trials, bool retries_failed) {
    Record record;
    record.kind = Record::Kind::reopen;
    record.max_trials = max_trials;
    record.retries_failed = retries_failed;
    state.apply(record);
  }
  const TrialState& trial(std::uint32_t number) const { return state.trials().at(number - 1); }

  Plan plan;
  SweepState state;
};

TEST(TrialResults, ARetryReplacesTheStepsThatItRepeats) {
  for (auto [first_step, best] : {std::pair(1, 0.7), std::pair(2, 0.5), std::pair(3, 0.2)}) {
    Driven sweep("metric: {name: loss}, troupe: {retries: 1}");
    sweep.report(sweep.start(), 1, 0.5);
    sweep.report(1, 2, 0.2);
    sweep.end(1, Ending::failed);
    EXPECT_EQ(sweep.state.best(), nullptr);
    sweep.report(sweep.start(), first_step, 0.7);
    sweep.end(1);
    EXPECT_EQ(sweep.trial(1).value, best);
  }
}

TEST(TrialResults, ASilentRetryDoesNotReviveTheFailedAttempt) {
  for (Ending ending : {Ending::complete, Ending::timed_out, Ending::stopped}) {
    Driven sweep("metric: {name: loss}, troupe: {retries: 1}");
    sweep.report(sweep.start(), 1, 0.01);
    sweep.end(1, Ending::failed);
    sweep.end(sweep.start(), ending);
    EXPECT_EQ(sweep.state.best(), nullptr);
  }
}

TEST(TrialResults, APausedTrialThatCrashesIsNotTheBest) {
  Driven sweep("metric: {name: loss}, troupe: {stopping: {type: asha, max: 3, promote: true}}");
  sweep.report(sweep.start(), 1, 0.01);
  sweep.end(1, Ending::failed);
  EXPECT_EQ(sweep.state.best(), nullptr);
}

TEST(TrialResults, TheLeadingTrialIsNotStopped) {
  Driven sweep("metric: {name: loss}, troupe: {stopping: {type: asha, min: 2}}");
  sweep.report(sweep.start(), 2, 0.5);
  for (double first : {0.1, 0.3}) {
    std::uint32_t number = sweep.start();
    sweep.report(number, 1, first);
    sweep.report(number, 2, 0.9);
  }
  EXPECT_EQ(sweep.trial(2).status, TrialStatus::running);
  EXPECT_EQ(sweep.trial(3).status, TrialStatus::stopped);
}

TEST(TrialResults, TheUsualSourceIsThatOfMostResults) {
  Driven sweep("metric: {name: loss}");
  for (Source source : {Source::printed, Source::training, Source::training, Source::printed}) {
    std::uint32_t number = sweep.start();
    sweep.report(number, {1, {{"loss", 1}}, {}, source});
    sweep.end(number);
  }
  EXPECT_EQ(sweep.state.usual_source(), Source::training);
}

TEST(Proposals, RetryingAfterTheTargetStartsNoNewTrial) {
  Driven sweep("metric: {name: loss, target: 1}");
  sweep.end(sweep.start(), Ending::failed);
  sweep.report(sweep.start(), 1, 0.5);
  sweep.end(2);
  sweep.reopen(0, true);
  EXPECT_EQ(sweep.start(), 1U);
  EXPECT_EQ(sweep.start(), 0U);
}

TEST(Proposals, ALowerLimitShrinksTheOpenBracket) {
  Driven sweep("metric: {name: loss}, run_cap: 20, troupe: {stopping: {type: hyperband, max: 9}}");
  sweep.report(sweep.start(), 1, 0.5);
  sweep.end(1);
  sweep.reopen(1, false);
  EXPECT_EQ(sweep.start(), 1U);
}

TEST(TrialResults, AMoreTrustedSourceReplacesEarlierValues) {
  Driven sweep("metric: {name: loss}");
  sweep.report(sweep.start(), {5, {{"loss", 0.1}}, {}, Source::printed});
  sweep.report(1, 1, 0.6);
  EXPECT_EQ(sweep.trial(1).value, 0.6);
  EXPECT_EQ(sweep.trial(1).step, 1);
}

TEST(TrialResults, QuickFailuresWaitForTheFirstTrials) {
  Driven sweep("metric: {name: loss}");
  sweep.start();
  for (int i = 0; i < 5; ++i) sweep.end(sweep.start(), Ending::failed);
  EXPECT_EQ(sweep.start(), 0U);
  EXPECT_FALSE(sweep.state.over());
  sweep.report(1, 1, 0.5);
  EXPECT_EQ(sweep.start(), 7U);
  sweep.end(7, Ending::failed);
  sweep.end(1, Ending::failed);
  EXPECT_TRUE(sweep.state.over());
}

TEST(TrialResults, TheMetricIsRecordedBesideAnyNumberOfOthers) {
  Driven sweep("metric: {name: loss}");
  Metrics metrics;
  for (std::size_t i = 0; i < 2 * SweepState::kMaxMetrics; ++i) metrics.emplace_back(std::to_string(i), 0);
  metrics.emplace_back("loss", 0.5);
  sweep.report(sweep.start(), {1, metrics});
  EXPECT_EQ(sweep.state.names().back(), "loss");
  EXPECT_EQ(sweep.trial(1).value, 0.5);
}

TEST(Proposals, NoSearcherRepeatsACombinationWhileOthersRemain) {
  const char* space =
      "{a: [x, y, z], b: {min: 1, max: 4}, c: {distribution: q_uniform, min: 2, max: 8, q: 2, when: {a: [x, "
      "y]}}}";
  constexpr std::size_t kCombinations = 2 * 4 * 4 + 4;
  for (std::string searcher : {"random", "sobol", "tpe", "bayes", "cma-es", "grid"}) {
    Driven sweep("metric: {name: loss}, troupe: {searcher: " + searcher + ", initial_trials: [{a: z, b: 2}]}",
                 space);
    std::set<std::string> seen;
    for (std::size_t i = 0; i < kCombinations; ++i) {
      std::uint32_t number = sweep.start();
      seen.insert(to_json(sweep.plan.parameters(number, sweep.trial(number).at)));
      sweep.report(number, 1, sweep.trial(number).at[1]);
      sweep.end(number);
    }
    EXPECT_EQ(seen.size(), kCombinations) << searcher;
    EXPECT_FALSE(sweep.state.repeats_combinations()) << searcher;
    EXPECT_EQ(sweep.start() == 0, searcher == "grid");
    EXPECT_EQ(sweep.state.repeats_combinations(), searcher != "grid");
  }
}

TEST(Proposals, HyperbandFinishesItsLastPartialBracket) {
  Driven sweep("metric: {name: loss}, run_cap: 21, troupe: {stopping: {type: hyperband, max: 9}}");
  while (std::uint32_t number = sweep.start()) {
    sweep.report(number, sweep.trial(number).until, number);
    sweep.end(number);
  }
  ASSERT_EQ(sweep.state.trials().size(), 21U);
  EXPECT_EQ(sweep.trial(18).status, TrialStatus::complete);  // The first round has 17 trials.
  EXPECT_EQ(sweep.state.end_reason(), kDone);
}

TEST(Proposals, FailedAndDivergedMembersOfAPopulationAreReplaced) {
  Driven sweep("metric: {name: loss}, troupe: {pbt: {population_size: 3, max_steps: 2}}");
  sweep.end(sweep.start(), Ending::failed);
  for (double loss : {std::nan(""), 0.5}) {
    std::uint32_t number = sweep.start();
    sweep.report(number, 1, loss);
    sweep.end(number);
  }
  EXPECT_EQ(sweep.trial(2).status, TrialStatus::diverged);
  EXPECT_EQ(sweep.trial(sweep.start()).parent, 3U);
  EXPECT_EQ(sweep.trial(sweep.start()).parent, 3U);
  EXPECT_EQ(sweep.start(), 3U);
  EXPECT_EQ(sweep.start(), 0U);
}

TEST(Pareto, TheFrontEqualsAnExhaustiveComparison) {
  Random random(1);
  ParetoRanks ranks;
  std::vector<std::vector<double>> points;
  for (std::uint32_t i = 0; i < 500; ++i) {
    points.push_back({1.0 * random.below(40), 1.0 * random.below(40), 1.0 * random.below(40)});
    ranks.add(i, points.back());
  }
  std::vector<std::uint32_t> expected;
  for (std::uint32_t i = 0; i < points.size(); ++i) {
    const std::vector<double>& own = points[i];
    auto dominates = [&](const auto& other) {
      return other != own && other[0] <= own[0] && other[1] <= own[1] && other[2] <= own[2];
    };
    if (std::none_of(points.begin(), points.end(), dominates)) expected.push_back(i);
  }
  EXPECT_THAT(ranks.front(), testing::UnorderedElementsAreArray(expected));
}

// The front of this problem is y = 0.
TEST(Pareto, TheSearcherMovesTowardTheFront) {
  Driven sweep("metrics: [{name: loss}, {name: speed, goal: maximize}], troupe: {searcher: tpe}",
               "{x: {min: 0.0, max: 1.0}, y: {min: 0.0, max: 1.0}}");
  double late_y = 0;
  for (int i = 0; i < 150; ++i) {
    std::uint32_t number = sweep.start();
    Point at = sweep.trial(number).at;
    sweep.report(number, {1, {{"loss", at[0] + at[1]}, {"speed", at[0] - at[1]}}});
    sweep.end(number);
    if (i >= 100) late_y += at[1] / 50;
  }
  EXPECT_LT(late_y, 0.3);
}

}  // namespace
}  // namespace troupe::sweep
