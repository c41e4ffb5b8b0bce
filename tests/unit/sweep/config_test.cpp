// The parsing and validation of sweep files.
#include "actors/sweep/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr const char* kFile = R"(program: train.py
method: random
metric: {name: loss, goal: minimize}
parameters:
  lr: {distribution: log_uniform_values, min: 1e-5, max: 0.1}
  layers: {min: 1, max: 4}
  dropout: {min: 0.0, max: 0.5}
  optimizer: {values: [adam, sgd]}
  epochs: {value: 3}
)";

Plan read(const std::string& text, std::vector<std::string> changes = {}) {
  return read_plan({"sweep.yaml", text, "/", std::move(changes)});
}

std::string error_of(const std::string& text, std::vector<std::string> changes = {}) {
  try {
    read(text, std::move(changes));
    return "none";
  } catch (const InvalidArgument& error) {
    return error.error().message;
  }
}

std::string with(const std::string& line) { return std::string(kFile) + line + "\n"; }

TEST(SweepFile, ReadsTheWeightsAndBiasesFormat) {
  Plan plan = read(kFile);
  EXPECT_EQ(plan.program, "train.py");
  EXPECT_EQ(plan.searcher, "random");
  EXPECT_THAT(plan.command, ElementsAre("${env}", "${interpreter}", "${program}", "${args}"));
  ASSERT_EQ(plan.space.size(), 5U);
  auto values = plan.space.values({0.5, 0.99, 0.5, 0.2});
  EXPECT_NEAR(std::get<double>(values[0].second), 1e-3, 1e-9);
  EXPECT_EQ(std::get<std::int64_t>(values[1].second), 4);
  EXPECT_EQ(std::get<double>(values[2].second), 0.25);
  EXPECT_EQ(std::get<std::string>(values[3].second), "adam");
  EXPECT_EQ(std::get<std::int64_t>(values[4].second), 3);
}

TEST(SweepFile, MustBeUtf8) {
  std::string text = "program: über.py\nmethod: grid\nparameters:\n  x: {values: [1, 2]}\n";
  std::string crlf, utf16 = "\xff\xfe", windows;
  for (char letter : text) crlf += letter == '\n' ? std::string("\r\n") : std::string(1, letter);
  for (std::size_t i = 0; i < text.size(); ++i) {
    bool is_umlaut = text[i] == '\xc3';
    char letter = is_umlaut ? '\xfc' : text[i];
    i += is_umlaut ? 1 : 0;
    ((utf16 += letter) += '\0');
    windows += letter;
  }
  for (const std::string& saved : {text, "\xef\xbb\xbf" + text, crlf}) {
    Plan plan = read(saved);
    EXPECT_EQ(plan.program, "über.py");
    EXPECT_EQ(plan.space.places(), 2U);
  }
  for (const std::string& saved : {utf16, utf16.substr(2), windows})
    EXPECT_THAT(error_of(saved), HasSubstr("sweep.yaml:1: expected UTF-8 text"));
}

TEST(SweepFile, ErrorsNameTheLineAndTheNearestKey) {
  EXPECT_THAT(error_of(with("metod: grid")),
              HasSubstr("sweep.yaml:10: unknown key metod in a sweep file; did you mean method?"));
  EXPECT_THAT(error_of(with("troupe: {retrys: 2}")), HasSubstr("did you mean retries?"));
  EXPECT_THAT(error_of("program: a.py\nmethod: random\nparameters:\n  lr: {min: 2, max: 1}\n"),
              HasSubstr("sweep.yaml:4: min must be <= max (1), got 2"));
  EXPECT_THAT(error_of("program: a.py\n\tmethod: random\n"), HasSubstr("sweep.yaml:2: "));
  EXPECT_THAT(error_of("program: a.py\nmethod: grid\nparameters:\n  lr: {min: 0.1, max: 0.2}\n"),
              HasSubstr("grid search requires discrete values for lr"));
  EXPECT_THAT(error_of("program: a.py\nmethod: bayes\nparameters:\n  lr: {min: 0.1, max: 0.2}\n"),
              HasSubstr("metric is missing"));
  EXPECT_THAT(error_of("just words"), HasSubstr("is not a sweep file"));
  EXPECT_THAT(error_of(""), HasSubstr("is not a sweep file"));
  EXPECT_THAT(error_of("x: &a [*a]\n"), HasSubstr("unknown alias"));
}

TEST(SweepFile, ExponentialAliasExpansionIsRejected) {
  std::string text = "a0: &a0 [1,1,1,1,1,1,1,1,1,1]\n";
  for (int i = 1; i < 12; ++i) {
    std::string last = "*a" + std::to_string(i - 1);
    text += "a" + std::to_string(i) + ": &a" + std::to_string(i) + " [" + last;
    for (int n = 0; n < 9; ++n) text += "," + last;
    text += "]\n";
  }
  EXPECT_THAT(error_of(text), HasSubstr("more than 5000000 YAML nodes"));
}

TEST(SweepFile, AliasesCountTowardTheDepthLimit) {
  auto nested = [](const std::string& value) {
    return std::string(150, '[') + value + std::string(150, ']');
  };
  EXPECT_THAT(
      error_of("a: &a " + nested("1") + "\nb: " + nested("*a") + "\n"),
      HasSubstr("sweep.yaml:2: the file is nested more than 200 levels deep after expanding aliases"));
}

TEST(SweepFile, AliasesRepeatALimitedAmountOfText) {
  std::string text = "a: &a " + std::string(1 << 20, 'x') + "\nb: &b [*a";
  for (int i = 0; i < 20; ++i) text += ", *a";
  text += "]\nc: [*b";
  for (int i = 0; i < 20; ++i) text += ", *b";
  EXPECT_THAT(error_of(text + "]\n"), HasSubstr("sweep.yaml:3: anchors and aliases repeat more than 256MiB"));
}

TEST(SweepFile, AppliesCommandLineOverrides) {
  Plan plan = read(kFile, {"run_cap=7", "troupe.seed=5", "troupe.trial_time=1h30m", "troupe.memory=2GB"});
  EXPECT_EQ(plan.trials, 7U);
  EXPECT_EQ(plan.seed, 5U);
  EXPECT_EQ(plan.trial_time, std::chrono::minutes(90));
  EXPECT_EQ(plan.needs.memory, 2e9);
  EXPECT_THAT(error_of(kFile, {"troupe.sed=5"}), HasSubstr("did you mean seed?"));
}

TEST(SweepFile, AGridHasTheOrderOfNestedLoops) {
  Plan plan = read(
      "program: a.py\nmethod: grid\nparameters:\n  a: {values: [x, y]}\n  b: {min: 1, max: 3}\n"
      "  c: {distribution: q_uniform, min: 0, max: 0.3, q: 0.1}\n");
  ASSERT_EQ(plan.space.places(), 24U);
  std::string seen;
  for (std::uint64_t i : {0, 1, 3, 4, 12, 23}) seen += to_json(plan.space.values(plan.space.place(i))) + "\n";
  EXPECT_EQ(
      seen,
      "{\"a\":\"x\",\"b\":1,\"c\":0.0}\n{\"a\":\"x\",\"b\":1,\"c\":0.1}\n{\"a\":\"x\",\"b\":1,\"c\":0.3}\n"
      "{\"a\":\"x\",\"b\":2,\"c\":0.0}\n{\"a\":\"y\",\"b\":1,\"c\":0.0}\n{\"a\":\"y\",\"b\":3,\"c\":0.3}\n");
}

TEST(SweepFile, SupportsNestedParameters) {
  Plan plan = read(
      "program: a.py\nmethod: random\nparameters:\n  optimizer:\n    parameters:\n      lr: {value: 0.1}\n"
      "      name: {value: adam}\n");
  EXPECT_EQ(to_json(plan.space.values({})), "{\"optimizer\":{\"lr\":0.1,\"name\":\"adam\"}}");
}

std::string first_values(const std::string& parameters, int version = kSweepVersion) {
  Plan plan =
      read_plan({"sweep.yaml", "program: a\nmethod: grid\nparameters:\n" + parameters, "/", {}, version});
  return plan.space.wandb_json(plan.space.values(plan.space.place(0)));
}

TEST(SweepFile, PassesNumbersAndNamesLikeWeightsAndBiases) {
  EXPECT_EQ(first_values("  a: 1_000\n  b: 1e5\n  c: 1.0\n  d: 1_a\n  e.f: 1\n  g: {parameters: {h: 2}}"),
            R"({"a":1000,"b":100000,"c":1.0,"d":"1_a","e.f":1,"g":{"h":2}})");
}

TEST(SweepFile, Version1KeepsItsValues) {
  std::string parameters = "  a: 1_000\n  b: 1e5\n  c: {distribution: q_uniform, min: 10, max: 100, q: 32}";
  EXPECT_EQ(first_values(parameters, 1), R"({"a":"1_000","b":100000.0,"c":0})");
  EXPECT_EQ(first_values(parameters), R"({"a":1000,"b":100000,"c":10})");
}

TEST(SweepFile, MergedKeysCanBeOverridden) {
  EXPECT_EQ(
      first_values(
          "  a: &a {min: 1, max: 9}\n  b: &b {<<: *a, min: 2}\n  c: {min: 3, <<: *a}\n  d: {<<: [*b, *a]}"),
      R"({"a":1,"b":2,"c":3,"d":2})");
}

TEST(SweepFile, RoundedValuesStayWithinTheirBounds) {
  Plan plan = read(
      "{program: a, method: random, parameters: {x: {distribution: q_uniform, min: 1, max: 100, q: 8}}}");
  EXPECT_EQ(to_json(plan.space.values({0})), R"({"x":8})");
  EXPECT_EQ(to_json(plan.space.values({0.9999})), R"({"x":96})");
}

TEST(SweepFile, SuspiciousRangesAreReported) {
  EXPECT_THAT(read(kFile).warnings, ElementsAre());
  EXPECT_THAT(read(with("  x: {distribution: log_uniform, min: 0.0001, max: 0.1}")).warnings,
              ElementsAre(HasSubstr("log_uniform_values")));
  EXPECT_THAT(read(with("  x: {min: 1e-5, max: 0.1}")).warnings,
              ElementsAre(HasSubstr("log_uniform_values")));
  EXPECT_THAT(read(with("  x: {min: 0, max: 1}")).warnings, ElementsAre(HasSubstr("write 0.0 and 1.0")));
  EXPECT_THAT(error_of(with("  x: {distribution: log_uniform, min: 1, max: 1000}")),
              HasSubstr("exponents of e"));
  EXPECT_THAT(error_of(with("  x: {distribution: q_log_uniform_values, min: 1e-5, max: 0.01}")),
              HasSubstr("no multiple of q (1)"));
}

TEST(SweepFile, RejectsDistributionsThatCannotBeComputed) {
  EXPECT_THAT(error_of(with("  x: {distribution: beta, a: 2, b: 1e308}")),
              HasSubstr("parameter x: a and b must be <= 1e+09, got 2 and 1e+308"));
  for (std::string distribution :
       {"{distribution: log_normal, mu: 1000}", "{distribution: normal, sigma: 1e308}",
        "{min: -1e308, max: 1e308, distribution: uniform}", "{distribution: q_normal, mu: 5, q: 1e-310}"}) {
    EXPECT_THAT(error_of(with("  x: " + distribution)), HasSubstr("must be finite")) << distribution;
  }
}

TEST(SweepFile, InvalidConditionsAreRejected) {
  EXPECT_THAT(error_of(with("  x: {value: 1, when: {optimiser: sgd}}")),
              HasSubstr("did you mean optimizer?"));
  EXPECT_THAT(error_of(with("  x: {value: 1, when: {optimizer: SGD}}")),
              HasSubstr("never has the value \"SGD\""));
  EXPECT_THAT(error_of(with("  x: {value: 1, when: {lr: 0.01}}")), HasSubstr("discrete parameter"));
  EXPECT_THAT(error_of(with("  x: {value: 1, when: {y: 1}}\n  y: {value: 1, when: {x: 1}}")),
              HasSubstr("form a cycle"));
}

}  // namespace
}  // namespace troupe::sweep
