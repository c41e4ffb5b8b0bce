// The points that a sweep tries: constraints, probabilities, repeated points and failures.
#include "actors/sweep/state/proposer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "actors/support/named_values.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

Plan searched_plan(const std::string& searcher, const std::string& parameters, const std::string& more = "") {
  return read_plan({"sweep.yaml",
                    "{metric: {name: loss}, parameters: {" + parameters +
                        "}, troupe: {searcher: " + searcher + ", " + more + "}}",
                    "/",
                    {}});
}

double number_in(const Parameters& parameters, const char* name) {
  return as_number(*find_named(parameters, name)).value_or(NAN);
}

// Returns the parameters of the trials. A loss of NaN is a failure.
std::vector<Parameters> tried_points(const Plan& plan, std::uint32_t count, std::size_t workers,
                                     const std::function<double(const Parameters&)>& loss) {
  Proposer proposer(plan);
  std::vector<Parameters> tried;
  for (std::uint32_t number = 1; number <= count; ++number) {
    if (number > workers) proposer.ended(number - workers, loss(tried[number - workers - 1]));
    std::optional<Point> at = proposer.propose(number);
    if (!at) break;
    proposer.began(number, *at);
    tried.push_back(plan.parameters(number, *at));
  }
  return tried;
}

TEST(Proposer, BayesProposesABoundExactly) {
  Plan plan = searched_plan(
      "bayes", "x: {min: 0.0, max: 1.0}, y: {distribution: log_uniform_values, min: 1e-4, max: 0.1}");
  auto loss = [](const Parameters& at) { return std::log(number_in(at, "y")) - 5 * number_in(at, "x"); };
  EXPECT_THAT(tried_points(plan, 15, 1, loss), testing::Contains(Parameters{{"x", 1.0}, {"y", 1e-4}}));
}

// Most of the branch "narrow" is far worse than all of the other one.
TEST(Proposer, BayesReturnsToABranchThatLookedBad) {
  auto loss = [](const Parameters& at) {
    if (find_named(at, "x") != nullptr) return 0.2 + 0.1 * std::pow(number_in(at, "x") - 0.4, 2);
    return 30 * (std::pow(number_in(at, "y") - 0.8, 2) + std::pow(number_in(at, "z") - 0.3, 2));
  };
  for (int seed = 0; seed < 5; ++seed) {
    Plan plan = searched_plan(
        "bayes",
        "kind: [flat, narrow], x: {min: 0.0, max: 1.0, when: {kind: flat}}, "
        "y: {min: 0.0, max: 1.0, when: {kind: narrow}}, z: {min: 0.0, max: 1.0, when: {kind: narrow}}",
        "seed: " + std::to_string(seed));
    double best = HUGE_VAL;
    for (const Parameters& at : tried_points(plan, 40, 1, loss)) best = std::min(best, loss(at));
    EXPECT_LT(best, 0.05) << seed;
  }
}

// The optimum is in a corner, and the search is drawn to what is forbidden.
TEST(Proposer, EverySearcherTriesOnlyNewAndAllowedPoints) {
  for (const char* searcher : {"random", "sobol", "tpe", "bayes", "cma-es"}) {
    Plan plan = searched_plan(
        searcher,
        "x: {min: 0.0, max: 1.0}, width: {min: 1, max: 12}, heads: {values: [2, 3, 4], probabilities: [0.5, "
        "0.5, 0]}",
        "constraints: ['width % heads == 0', 'width * heads < 30'], initial_trials: [{width: 9}]");
    for (std::size_t workers : {1, 8}) {
      std::set<std::string> different;
      auto loss = [](const Parameters& one) {
        return number_in(one, "x") - number_in(one, "width") * number_in(one, "heads");
      };
      for (const Parameters& one : tried_points(plan, 40, workers, loss)) {
        double width = number_in(one, "width");
        double heads = number_in(one, "heads");
        EXPECT_TRUE(std::fmod(width, heads) == 0 && width * heads < 30 && heads != 4)
            << searcher << to_json(one);
        different.insert(to_json(one));
      }
      EXPECT_EQ(different.size(), 40U) << searcher;
    }
  }
}

TEST(Proposer, AGridHasThePointsThatMeetTheConstraints) {
  Plan plan =
      searched_plan("grid", "a: [1, 2, 3], b: [1, 2, 3], c: [x, y], d: {values: [1, 9], when: {c: y}}",
                    "constraints: ['a < b', 'd < 5']");
  EXPECT_EQ(plan.space.combinations(), 6U);
  EXPECT_EQ(tried_points(plan, 100, 1, [](const Parameters&) { return 0; }).size(), 6U);
}

TEST(Proposer, AnInitialTrialMeetsTheConstraintsWithItsExactValues) {
  auto plan_with = [](const std::string& constraint) {
    return searched_plan(
        "random", "x: {distribution: q_uniform, min: 0.0, max: 1.0, q: 0.25}, y: {min: 0.25, max: 0.375}",
        "initial_trials: [{x: 0.37}], constraints: '" + constraint + "'");
  };
  EXPECT_THROW(plan_with("x < 0.3"), InvalidArgument);
  std::vector<Parameters> tried = tried_points(plan_with("x < y"), 1, 1, [](const Parameters&) { return 0; });
  EXPECT_EQ(number_in(tried.at(0), "x"), 0.37);
  EXPECT_GT(number_in(tried.at(0), "y"), 0.37);
}

TEST(Proposer, FailuresAndOutliersCostBayesOnlyTrials) {
  for (double bad : {std::nan(""), HUGE_VAL, 1e30}) {
    Plan plan =
        searched_plan("bayes", "a: {min: 0.0, max: 1.0}, b: {min: 0.0, max: 1.0}, c: {min: 0.0, max: 1.0}");
    double best = HUGE_VAL;
    tried_points(plan, 45, 1, [&](const Parameters& one) {
      double loss =
          std::hypot(number_in(one, "a") - 0.3, number_in(one, "b") - 0.7, number_in(one, "c") - 0.4);
      best = std::min(best, loss * loss);
      return number_in(one, "a") > 0.7 ? bad : loss * loss;
    });
    EXPECT_LT(best, 1e-3) << bad;
  }
}

// The expected values are Python's.
TEST(Constraint, FollowsPython) {
  Plan plan = searched_plan("random", "a: 7, b: 2, net.drop-out: 0.1, name: adam, flag: true");
  for (const char* text :
       {"a // b == 3", "-a % b == 1", "-b ** 2 == -4", "b ** -1 == 0.5", "a - b - 1 == 4", "1 < b < a",
        "not 1 < a < b", "(a + 1) / b == 4", "a+1*b==9", "net.drop-out + 0.2 <= 0.3",
        "name == 'adam' and flag", "a < b and flag or a != None", "flag == True"}) {
    EXPECT_TRUE(Constraint(text, plan.space).holds(plan.space.values({}))) << text;
    EXPECT_FALSE(Constraint(std::string("not (") + text + ")", plan.space).holds(plan.space.values({})))
        << text;
  }
}

TEST(Constraint, MistakesAreRefused) {
  for (auto [constraint, message] :
       {std::pair("widht < 3", "did you mean width"), std::pair("width + 1", "expected a comparison"),
        std::pair("width = 1", "expected an operator"), std::pair("kind < 3", "kind has other values"),
        std::pair("kind == \"adma\"", "never has the value"), std::pair("(width < 3", "expected )"),
        std::pair("width > 9", "fewer than 1 in 10,000"), std::pair("width > 1", "initial trial")}) {
    auto read = [&, text = constraint] {
      searched_plan("random", "width: [1, 2], kind: [adam, sgd]",
                    std::string("initial_trials: [{width: 1}], constraints: '") + text + "'");
    };
    EXPECT_THAT(read, testing::ThrowsMessage<InvalidArgument>(testing::HasSubstr(message)));
  }
}

}  // namespace
}  // namespace troupe::sweep
