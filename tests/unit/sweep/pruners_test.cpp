// No decision differs from that of Optuna's pruners.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "actors/sweep/search/random.h"
#include "actors/sweep/stopping/rules.h"

namespace troupe::sweep {
namespace {

struct Event {
  std::uint32_t trial;
  std::int64_t step;  // 0 means that the trial has finished.
  double loss;
};

// Returns 1,000 learning curves of up to 27 steps, seven at a time, with some equal losses and skipped steps.
std::vector<Event> curves(std::uint64_t seed) {
  struct Curve {
    std::uint32_t trial;
    std::int64_t step, steps;
    double floor, rate;
  };
  Random random(seed);
  std::vector<Event> events;
  std::vector<Curve> running;
  for (std::uint32_t begun = 0; begun < 1000 || !running.empty();) {
    if (begun < 1000 && running.size() < 7) {
      running.push_back({begun++, 0, 9 + random.below(19), random.uniform(), random.uniform()});
      continue;
    }
    std::uint32_t at = random.below(static_cast<std::uint32_t>(running.size()));
    Curve& curve = running[at];
    curve.step += random.below(10) == 0 ? 2 : 1;
    if (curve.step > curve.steps) {
      events.push_back({curve.trial, 0, 0});
      running.erase(running.begin() + at);
      continue;
    }
    double loss =
        curve.floor + std::exp(-curve.rate * static_cast<double>(curve.step)) + 0.1 * random.uniform();
    if (random.below(3) == 0) loss = std::round(loss * 8) / 8;
    if (random.below(200) == 0) loss = std::nan("");
    events.push_back({curve.trial, curve.step, loss});
  }
  return events;
}

// Returns the decisions of Optuna's pruner, or "missing" if Optuna is not installed.
std::string ask_optuna(const std::string& pruner, const std::string& options,
                       const std::vector<Event>& events) {
  auto base = std::filesystem::path(testing::TempDir()) / (pruner + std::to_string(getpid()));
  std::string in = base.string() + ".in", out = base.string() + ".out";
  std::ofstream file(in);
  file.precision(17);
  file << pruner << "\n" << options << "\n";
  for (const Event& one : events) {
    file << one.trial;
    if (one.step > 0) file << " " << one.step << " " << one.loss;
    file << "\n";
  }
  file.close();
  std::filesystem::path script = TROUPE_PRUNERS;  // __FILE__ is not absolute in every build
  int status = std::system(("python3 " + script.string() + " <" + in + " >" + out).c_str());
  EXPECT_EQ(status, 0);
  std::ifstream answer(out);
  std::string decisions, word;
  while (answer >> word) decisions += word;
  std::filesystem::remove(in);
  std::filesystem::remove(out);
  return decisions;
}

std::string replay(Rule& rule, const std::vector<Event>& events) {
  std::set<std::uint32_t> stopped;
  std::string decisions;
  for (const Event& one : events) {
    if (stopped.contains(one.trial)) continue;
    if (one.step == 0) {
      rule.ended(one.trial);
      continue;
    }
    bool stop = rule.reported(one.trial, one.step, one.loss) == Verdict::stop;
    if (stop) stopped.insert(one.trial);
    decisions += stop ? '1' : '0';
  }
  return decisions;
}

void compare(Rule& rule, const std::string& pruner, const std::string& options, std::uint64_t seed) {
  auto events = curves(seed);
  std::string ours = replay(rule, events), theirs = ask_optuna(pruner, options, events);
  if (theirs == "missing") GTEST_SKIP() << "python3-optuna is not installed";
  EXPECT_GT(std::count(ours.begin(), ours.end(), '1'), 100);
  EXPECT_GT(std::count(ours.begin(), ours.end(), '0'), 500);
  EXPECT_EQ(ours, theirs);
}

TEST(Pruners, MedianMatchesOptuna) { compare(*median_rule({}), "MedianPruner", "{}", 1); }

TEST(Pruners, MedianWithWarmupMatchesOptuna) {
  compare(*median_rule({.startup = 9, .warmup = 5, .interval = 4, .min = 3}), "MedianPruner",
          R"({"n_startup_trials": 9, "n_warmup_steps": 5, "interval_steps": 4, "n_min_trials": 3})", 2);
}

TEST(Pruners, HalvingMatchesOptuna) {
  compare(*halving_rule({.min = 1, .eta = 3}), "SuccessiveHalvingPruner",
          R"({"min_resource": 1, "reduction_factor": 3})", 3);
  compare(*halving_rule({.min = 2, .eta = 2}), "SuccessiveHalvingPruner",
          R"({"min_resource": 2, "reduction_factor": 2})", 4);
}

}  // namespace
}  // namespace troupe::sweep
