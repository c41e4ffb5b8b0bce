#include <gtest/gtest.h>

#include <cmath>
#include <string>

#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {
namespace {

using Steps = std::vector<std::int64_t>;

Steps first(Steps steps, std::size_t count) {
  steps.resize(std::min(count, steps.size()));
  return steps;
}

TEST(BandRule, BandsAreAtTheConfiguredSteps) {
  EXPECT_EQ(first(band_steps({.min_iter = 3}), 4), (Steps{3, 9, 27, 81}));
  EXPECT_EQ(band_steps({.max_iter = 18, .s = 2}), (Steps{2, 6}));
  EXPECT_EQ(band_steps({.max_iter = 5, .s = 9, .eta = 2}), (Steps{1, 2}));
}

TEST(BandRule, StopsTrialsBelowTheBestThird) {
  auto rule = bands_rule({.min_iter = 2});
  for (std::uint32_t trial = 0; trial < 5; ++trial) {
    EXPECT_EQ(rule->reported(trial, 1, 100 - trial), Verdict::go_on);
    EXPECT_EQ(rule->reported(trial, 2, 10 - trial), Verdict::go_on);  // each better than all before
  }
  // Among 6, 7, 8, 9, 10 and the trial's own loss, the threshold is the value at index 6 / 3.
  EXPECT_EQ(rule->reported(5, 2, 8.5), Verdict::stop);
  EXPECT_EQ(rule->reported(6, 2, 7), Verdict::go_on);
  EXPECT_EQ(rule->reported(7, 3, std::nan("")), Verdict::stop);
}

TEST(BandRule, ToleratesABadStepUnlessStrict) {
  for (bool strict : {false, true}) {
    auto rule = bands_rule({.min_iter = 2, .strict = strict});
    rule->reported(0, 2, 5);
    rule->reported(1, 1, 1);
    EXPECT_EQ(rule->reported(1, 2, 6), strict ? Verdict::stop : Verdict::go_on);
  }
}

TEST(Asha, PromotesInTheOrderOfTheTable) {
  auto rule = asha_rule({.min = 1, .max = 27, .eta = 3});
  const double losses[] = {3, 8, 9, 7, 6, 2, 5, 1, 10};
  std::string order;
  for (std::uint32_t begun = 0; begun < 9;) {
    if (auto again = rule->next()) {
      int rung = again->until == 3 ? 1 : 2;
      order += std::to_string(again->trial) + ">r" + std::to_string(rung) + " ";
      EXPECT_EQ(rule->reported(again->trial, again->until, losses[again->trial - 1]), Verdict::pause);
    } else {
      EXPECT_EQ(rule->begins(++begun), 1);
      order += std::to_string(begun) + " ";
      EXPECT_EQ(rule->reported(begun, 1, losses[begun - 1]), Verdict::pause);
    }
  }
  EXPECT_EQ(order, "1 2 3 1>r1 4 5 6 6>r1 7 8 8>r1 8>r2 9 ");
}

TEST(Asha, StopsTrialsAtTheLastStep) {
  auto rule = asha_rule({.min = 1, .max = 2, .eta = 2});
  for (std::uint32_t trial : {0, 1}) {
    rule->begins(trial);
    EXPECT_EQ(rule->reported(trial, 1, trial), Verdict::pause);
  }
  auto again = rule->next();
  ASSERT_TRUE(again);
  EXPECT_EQ(again->trial, 0);
  EXPECT_EQ(rule->reported(0, 1, 7), Verdict::go_on);  // It restarts from its first step.
  EXPECT_EQ(rule->reported(0, 2, 7), Verdict::stop);
  EXPECT_FALSE(rule->next());
}

TEST(Halving, NeverPauses) {
  auto rule = halving_rule({.min = 1, .max = 9, .eta = 3});
  EXPECT_EQ(rule->begins(0), 9);
  EXPECT_EQ(rule->reported(0, 1, 5), Verdict::go_on);
  EXPECT_EQ(rule->reported(1, 1, 6), Verdict::stop);
  EXPECT_EQ(rule->reported(2, 1, 4), Verdict::go_on);
  EXPECT_EQ(rule->reported(0, 8, 5), Verdict::go_on);
  EXPECT_EQ(rule->reported(0, 9, 5), Verdict::stop);
}

TEST(Hyperband, HasTheBracketsOfThePaper) {
  const std::vector<Bracket> expected = {{{81, 1}, {27, 3}, {9, 9}, {3, 27}, {1, 81}},
                                         {{34, 3}, {11, 9}, {3, 27}, {1, 81}},
                                         {{15, 9}, {5, 27}, {1, 81}},
                                         {{8, 27}, {2, 81}},
                                         {{5, 81}}};
  EXPECT_EQ(hyperband_brackets({.max = 81, .eta = 3}), expected);
}

// Runs all trials, each with its number as its loss. The `failing` trials exit early. Returns the steps run.
std::vector<Bracket> run(Rule& rule, std::uint32_t failing) {
  struct Running {
    std::uint32_t trial;
    std::int64_t until;
  };
  std::map<std::int64_t, std::uint32_t> ran;
  std::vector<Running> running;
  for (std::uint32_t begun = 0;;) {
    while (auto again = rule.next()) running.push_back({again->trial, again->until});
    if (rule.wants_more()) {
      running.push_back({begun, rule.begins(begun)});
      ++begun;
    } else if (running.empty()) {
      break;
    }
    if (running.size() < 7 && rule.wants_more()) continue;
    auto [trial, until] = running.front();
    running.erase(running.begin());
    ++ran[until];
    if (trial < failing) {
      rule.ended(trial);
    } else {
      EXPECT_EQ(rule.reported(trial, until, trial), until == 9 ? Verdict::stop : Verdict::pause);
    }
  }
  Bracket all;
  for (auto [steps, trials] : ran) all.push_back({trials, steps});
  return {all};
}

TEST(Hyperband, RunsEachRungOfEachBracket) {
  // (9,1)(3,3)(1,9), (5,3)(1,9), (3,9)
  EXPECT_EQ(run(*hyperband_rule({.max = 9}), 0), (std::vector<Bracket>{{{9, 1}, {8, 3}, {5, 9}}}));
}

TEST(Hyperband, ContinuesWithoutFailedTrials) {
  EXPECT_EQ(run(*hyperband_rule({.max = 9}), 8), (std::vector<Bracket>{{{9, 1}, {6, 3}, {5, 9}}}));
  EXPECT_EQ(run(*hyperband_rule({.max = 9}), 9), (std::vector<Bracket>{{{9, 1}, {5, 3}, {4, 9}}}));
}

TEST(Median, StopsTheWorseHalfOnceEnoughTrialsHaveFinished) {
  auto rule = median_rule({.startup = 3});
  for (std::uint32_t trial = 0; trial < 3; ++trial) {
    for (int step = 1; step <= 2; ++step) EXPECT_EQ(rule->reported(trial, step, trial), Verdict::go_on);
    rule->ended(trial);
  }
  EXPECT_EQ(rule->reported(3, 1, 1), Verdict::go_on);
  EXPECT_EQ(rule->reported(3, 2, 7), Verdict::go_on);  // Its best value counts.
  EXPECT_EQ(rule->reported(4, 1, 1.5), Verdict::stop);
  EXPECT_EQ(rule->reported(5, 9, 1.5), Verdict::go_on);  // No other trial got this far.
}

}  // namespace
}  // namespace troupe::sweep
