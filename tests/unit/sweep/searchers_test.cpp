#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <deque>
#include <limits>
#include <set>
#include <stdexcept>

#include "actors/sweep/search/random.h"
#include "actors/sweep/search/searcher.h"

namespace troupe::sweep {
namespace {

using Make = std::unique_ptr<Searcher> (*)(std::vector<Dimension>, std::uint64_t);

// All the bits of scipy.stats.qmc.Sobol(50, scramble=False).random(1024), scipy 1.10, times 2^32.
TEST(Sobol, MatchesScipy) {
  auto searcher = sobol_searcher(50, 1, false);
  std::uint64_t all = 0;
  for (std::uint32_t number = 0; number < 1024; ++number) {
    Point at = *searcher->suggest(number);
    for (double one : at) all = mix(all ^ static_cast<std::uint64_t>(one * 0x1p32));
  }
  EXPECT_EQ(all, 0x4ed20197c7689eba);
}

TEST(Sobol, DependsOnlyOnTheSeedAndTheTrialNumber) {
  auto one = sobol_searcher(5, 3), other = sobol_searcher(5, 3), moved = sobol_searcher(5, 4);
  std::vector<Point> points;
  for (std::uint32_t number = 0; number < 64; ++number) points.push_back(*one->suggest(number));
  for (std::uint32_t number = 64; number-- > 0;) EXPECT_EQ(*other->suggest(number), points[number]);
  EXPECT_NE(*moved->suggest(0), points[0]);
  std::set<int> cells;  // Scrambling keeps the points evenly spread.
  for (const Point& point : points) cells.insert(static_cast<int>(point[4] * 64));
  EXPECT_EQ(cells.size(), 64);
}

TEST(Sobol, ReportsItsLimit) {
  EXPECT_EQ(sobol_searcher(3667, 1)->suggest(1)->size(), 3667);
  EXPECT_THROW(sobol_searcher(3668, 1), std::invalid_argument);
}

class AdaptiveSearcher : public testing::TestWithParam<Make> {};

double distance(const Point& a, const Point& b) {
  double sum = 0;
  for (std::size_t i = 0; i < a.size(); ++i) sum += (a[i] - b[i]) * (a[i] - b[i]);
  return std::sqrt(sum);
}

struct SearchOutcome {
  std::vector<Point> points;
  double best = std::numeric_limits<double>::infinity();
};

// Runs the trials, `at_once` at a time. A trial's loss is its distance from the hidden point.
SearchOutcome search(Searcher& searcher, const Point& hidden, std::uint32_t trials, std::size_t at_once = 1) {
  SearchOutcome ran;
  std::deque<std::uint32_t> running;
  for (std::uint32_t number = 0; number < trials || !running.empty();) {
    if (number < trials && running.size() < at_once) {
      ran.points.push_back(*searcher.suggest(number));
      searcher.began(number, ran.points.back());
      running.push_back(number++);
      continue;
    }
    double loss = distance(ran.points[running.front()], hidden);
    ran.best = std::min(ran.best, loss);
    searcher.ended(running.front(), loss);
    running.pop_front();
  }
  return ran;
}

TEST_P(AdaptiveSearcher, BeatsRandomSearch) {
  const Point hidden{0.2, 0.7, 0.4, 0.9};
  for (std::size_t at_once : {1, 8}) {
    double adaptive = 0, chance = 0;
    for (std::uint64_t seed = 0; seed < 3; ++seed) {
      adaptive += search(*GetParam()(std::vector<Dimension>(4), seed), hidden, 80, at_once).best;
      chance += search(*random_searcher(4, seed), hidden, 80, at_once).best;
    }
    EXPECT_LT(adaptive, 0.6 * chance) << at_once << " at once";
  }
}

TEST_P(AdaptiveSearcher, IsDeterministicForTheSameReports) {
  const Point hidden{0.3, 0.6};
  auto one = search(*GetParam()(std::vector<Dimension>(2), 7), hidden, 40, 3);
  EXPECT_EQ(search(*GetParam()(std::vector<Dimension>(2), 7), hidden, 40, 3).points, one.points);
  EXPECT_NE(search(*GetParam()(std::vector<Dimension>(2), 8), hidden, 40, 3).points, one.points);
  // A searcher that is restored from a journal gets the results without being asked for suggestions.
  auto restored = GetParam()(std::vector<Dimension>(2), 7), asked = GetParam()(std::vector<Dimension>(2), 7);
  for (std::uint32_t number = 0; number < 40; ++number) {
    asked->suggest(number);
    for (Searcher* both : {&*restored, &*asked}) {
      both->began(number, one.points[number]);
      both->ended(number, distance(one.points[number], hidden));
    }
  }
  EXPECT_EQ(restored->suggest(40), asked->suggest(40));
}

TEST_P(AdaptiveSearcher, StaysInTheUnitCubeForAnyReports) {
  auto searcher = GetParam()({{}, {.choices = 3, .ordered = false}, {.choices = 5}}, 1);
  Random random(1);
  for (std::uint32_t number = 0; number < 120; ++number) {
    auto at = searcher->suggest(number);
    ASSERT_TRUE(at);
    ASSERT_EQ(at->size(), 3);
    for (double one : *at) ASSERT_TRUE(one >= 0 && one < 1) << one;
    searcher->began(number, number % 9 == 0 ? Point{0, 0.5, 0.1} : *at);  // Some points are not its own.
    const double losses[] = {std::nan(""), 1e300, -1e300, 0, std::numeric_limits<double>::infinity(), 1};
    searcher->ended(number, losses[random.below(6)]);
    if (number % 7 == 0) searcher->ended(number, 0.5);  // The trial was resumed.
  }
}

TEST_P(AdaptiveSearcher, FindsTheBestCategoricalValue) {
  int found = 0;
  for (std::uint64_t seed = 0; seed < 5; ++seed) {
    auto searcher = GetParam()({{.choices = 6, .ordered = false}, {.choices = 20}}, seed);
    for (std::uint32_t number = 0; number < 60; ++number) {
      Point at = *searcher->suggest(number);
      int name = static_cast<int>(at[0] * 6), value = static_cast<int>(at[1] * 20);
      searcher->began(number, {(name + 0.5) / 6, (value + 0.5) / 20});
      searcher->ended(number, (name == 4 ? 0 : 5) + std::abs(value - 13));
      if (number >= 10) found += name == 4;
    }
  }
  EXPECT_GT(found, 65);  // Out of 250. Random search finds 42, and a search without repeats at most 100.
}

INSTANTIATE_TEST_SUITE_P(Searchers, AdaptiveSearcher,
                         testing::Values(&tpe_searcher, &bayes_searcher, &cma_es_searcher),
                         [](const auto& of) {
                           return std::string(std::array{"Tpe", "Bayes", "CmaEs"}[of.index]);
                         });

}  // namespace
}  // namespace troupe::sweep
