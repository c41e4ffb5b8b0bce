#include "actors/sweep/controller/warm_start.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "actors/support/checked.h"
#include "actors/support/named_values.h"
#include "actors/sweep/controller/view.h"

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
std::string locate_trial(const Plan& plan, const Parameters& earlier, Point& at) {
  const Space& space = plan.space;
  std::map<std::string, std::string> obstacles;
  for (std::size_t i = 0; i < space.size(); ++i) {
    const std::string& name = space.name(i);
    if (find_named(plan.repeats.front(), name) != nullptr) continue;
    const Value* given = find_named(earlier, name);
    if (given == nullptr) {
      obstacles[name] = "it has no value for " + name;
    } else if (!space.move_to(at, i, *given)) {
      obstacles[name] = fmt::format("{}={} is outside the new search space", name, format_value(*given));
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

struct EarlierResult {
  std::string name;
  Parameters parameters;
  std::vector<double> values;  // One for each objective.
};

// The results that the earlier sweep inherited are passed on, unless they were stored as Pareto ranks.
std::vector<EarlierResult> results_of(const JournalReader& earlier) {
  const Plan& plan = earlier.plan();
  bool has_one_metric = plan.other_metrics.empty();
  std::vector<EarlierResult> results;
  for (const Record& prior : earlier.priors()) {
    if (has_one_metric && !prior.metrics.empty())
      results.push_back({"an inherited result", plan.space.values(prior.at), {prior.metrics.front().second}});
  }
  for (const TrialState& trial : earlier.state().trials()) {
    if (plan.has_repeats() && (plan.repeat_of(trial.number) > 0 || std::isnan(trial.value))) continue;
    bool is_idle = trial.status != TrialStatus::running && trial.status != TrialStatus::waiting;
    if (trial.status == TrialStatus::complete || (has_one_metric && is_idle && !std::isnan(trial.value)))
      results.push_back({fmt::format("trial {}", trial.number), plan.parameters(trial.number, trial.at),
                         earlier.state().objectives(trial)});
  }
  return results;
}

}  // namespace

WarmStart read_warm_start(const std::string& earlier_directory, const Plan& plan) {
  auto refuse = [&](const std::string& reason) {
    throw_invalid("cannot warm-start from {}: {}", earlier_directory, reason);
  };
  JournalReader earlier(earlier_directory);
  if (plan.pbt || earlier.plan().pbt)
    refuse("population-based training does not support it; use initial_trials");
  if (!earlier.state().sharing().empty())
    refuse(
        fmt::format("its results may not be those of their trials, because {}", earlier.state().sharing()));
  if (objectives_of(earlier.plan()) != objectives_of(plan))
    refuse(fmt::format("its objective is \"{}\", but this sweep's is \"{}\"", objectives_of(earlier.plan()),
                       objectives_of(plan)));
  WarmStart out;
  std::vector<std::vector<double>> objectives;
  std::size_t skipped = 0;
  std::string example;
  std::vector<EarlierResult> results = results_of(earlier);
  const EarlierResult* best = nullptr;
  for (const EarlierResult& result : results) {
    Record prior;
    prior.kind = Record::Kind::prior;
    prior.at = plan.space.settle(Point(plan.space.dimensions().size(), 0.5), false);
    if (std::string obstacle = locate_trial(plan, result.parameters, prior.at); !obstacle.empty()) {
      if (skipped++ == 0) example = fmt::format("{}: {}", result.name, obstacle);
      continue;
    }
    prior.metrics = {{plan.metric.name, result.values[0]}};
    out.priors.push_back(std::move(prior));
    objectives.push_back(result.values);
    if (best == nullptr || plan.metric.loss(result.values[0]) < plan.metric.loss(best->values[0]))
      best = &result;
  }
  if (best == nullptr)
    refuse(skipped == 0 ? "it has no results" : "none of its results can be used (" + example + ")");
  if (!plan.other_metrics.empty()) rank_priors(plan, objectives, out.priors);
  out.summary = fmt::format("starting from {} results of {}", out.priors.size(), earlier_directory);
  if (best != nullptr && !plan.metric.name.empty())
    out.summary +=
        fmt::format(", whose best {} is {} ({})", plan.metric.name, show_number(best->values[0]), best->name);
  if (skipped > 0) out.summary += fmt::format("; skipping {} others ({})", skipped, example);
  if (!plan.other_metrics.empty() && !earlier.priors().empty())
    out.summary +=
        fmt::format("; skipping the {} results that it inherited, because only their ranks are stored",
                    earlier.priors().size());
  return out;
}

}  // namespace troupe::sweep
