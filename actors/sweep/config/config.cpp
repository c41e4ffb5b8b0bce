#include "actors/sweep/config/config.h"

#include <algorithm>

#include "actors/support/named_values.h"

namespace troupe::sweep {

Parameters Plan::parameters(std::uint32_t trial, const Point& at) const {
  Parameters out = space.values(at);
  if (trial == 0) return out;
  for (const auto& [repeated, value] : repeats[repeat_of(trial)]) *find_named(out, repeated) = value;
  if (point_of(trial) > initial_trials.size()) return out;
  for (const auto& [given_name, given] : initial_trials[point_of(trial) - 1]) {
    for (auto& [known_name, value] : out) {
      auto number = as_number(given);
      if (known_name != given_name || !number || same_value(value, given)) continue;
      value = std::holds_alternative<double>(value) ? Value(*number) : given;
    }
  }
  return out;
}

bool Plan::move_to_initial_trial(Point& at, std::uint32_t point) const {
  space.move_to(at, initial_trials[point - 1]);
  return space.values_meet_constraints(parameters(static_cast<std::uint32_t>(point * repeats.size()), at));
}

std::int64_t Plan::max_steps() const {
  if (pbt) return pbt->max_steps;
  bool has_max = stopping.kind == Stopping::Kind::asha || stopping.kind == Stopping::Kind::hyperband;
  return has_max ? stopping.max : 0;
}

std::string Plan::describe_ranking() const {
  if (averaged_reports > 1) return "mean of the last " + std::to_string(averaged_reports) + " values";
  return ranks_by_last ? "last value" : "best value";
}

std::vector<double> Plan::losses(std::vector<double> values) const {
  for (std::size_t i = 0; i < values.size(); ++i)
    values[i] = (i == 0 ? metric : other_metrics[i - 1]).loss(values[i]);
  return values;
}

bool Plan::is_objective(std::string_view metric_name) const {
  auto has_name = [&](const Metric& one) { return one.name == metric_name; };
  return has_name(metric) || std::any_of(other_metrics.begin(), other_metrics.end(), has_name);
}

}  // namespace troupe::sweep
