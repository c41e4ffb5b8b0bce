#include "actors/sweep/warm_start.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "actors/sweep/view.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

std::string objectives_of(const Plan& plan) {
  auto describe = [](const Metric& metric) {
    return (metric.maximize ? "maximize " : "minimize ") + metric.name;
  };
  std::string text = plan.metric.name.empty() ? "no metric" : describe(plan.metric);
  for (const Metric& metric : plan.other_metrics) text += ", " + describe(metric);
  return text;
}

// Moves `at` to the earlier trial's parameters. Returns the reason why it cannot, or an empty string.
std::string locate_trial(const Space& space, const Parameters& earlier, Point& at) {
  std::map<std::string, std::string> obstacles;
  for (std::size_t i = 0; i < space.size(); ++i) {
    const std::string& name = space.name(i);
    auto given =
        std::find_if(earlier.begin(), earlier.end(), [&](const auto& one) { return one.first == name; });
    if (given == earlier.end()) {
      if (space.varies(i)) obstacles[name] = "it has no value for " + name;
    } else if (!space.move_to(at, i, given->second)) {
      obstacles[name] =
          fmt::format("{}={} is outside the new search space", name, format_value(given->second));
    }
  }
  for (const auto& active : space.values(at))
    if (obstacles.contains(active.first)) return obstacles[active.first];
  return {};
}

// A multi-objective searcher learns from Pareto ranks instead of values.
void rank_priors(const Plan& plan, const std::vector<std::vector<double>>& objectives,
                 std::vector<Record>& priors) {
  ParetoRanks ranks;
  for (std::uint32_t i = 0; i < priors.size(); ++i) {
    for (auto [index, rank] : ranks.add(i, plan.losses(objectives[i])))
      priors[index].metrics = {{"pareto_rank", rank}};
  }
}

}  // namespace

WarmStart read_warm_start(const std::string& earlier_directory, const Plan& plan) {
  auto refuse = [&](const std::string& reason) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("cannot warm-start from {}: {}", earlier_directory, reason)));
  };
  Onlooker earlier(earlier_directory);
  if (plan.pbt || earlier.plan().pbt)
    refuse("population-based training does not support it; use initial_trials");
  if (objectives_of(earlier.plan()) != objectives_of(plan))
    refuse(fmt::format("its objective is \"{}\", but this sweep's is \"{}\"", objectives_of(earlier.plan()),
                       objectives_of(plan)));
  WarmStart out;
  std::vector<std::vector<double>> objectives;
  std::size_t skipped = 0;
  std::string example;
  const TrialState* best = nullptr;
  for (const TrialState& trial : earlier.state().trials()) {
    bool has_result = trial.standing == Standing::complete ||
                      (plan.other_metrics.empty() && !std::isnan(trial.value) &&
                       trial.standing != Standing::running && trial.standing != Standing::waiting);
    if (!has_result) continue;
    Record prior;
    prior.kind = Record::Kind::prior;
    prior.at = plan.space.settle(Point(plan.space.dimensions().size(), 0.5), false);
    std::string obstacle =
        locate_trial(plan.space, earlier.plan().parameters(trial.number, trial.at), prior.at);
    if (!obstacle.empty()) {
      if (skipped++ == 0) example = fmt::format("trial {}: {}", trial.number, obstacle);
      continue;
    }
    prior.metrics = {{plan.metric.name, trial.value}};
    out.priors.push_back(std::move(prior));
    objectives.push_back(earlier.state().objectives(trial));
    if (best == nullptr || plan.metric.loss(trial.value) < plan.metric.loss(best->value)) best = &trial;
  }
  if (best == nullptr)
    refuse(skipped == 0 ? "it has no results" : "none of its results can be used (" + example + ")");
  if (!plan.other_metrics.empty()) rank_priors(plan, objectives, out.priors);
  out.summary = fmt::format("starting from {} results of {}", out.priors.size(), earlier_directory);
  if (best != nullptr && !plan.metric.name.empty())
    out.summary += fmt::format(", whose best {} is {} in its trial {}", plan.metric.name,
                               show_number(best->value), best->number);
  if (skipped > 0) out.summary += fmt::format("; skipping {} others ({})", skipped, example);
  return out;
}

}  // namespace troupe::sweep
