#include "actors/sweep/report/report.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <set>

#include "actors/support/checked.h"
#include "actors/sweep/controller/curve.h"
#include "actors/sweep/controller/view.h"
#include "actors/sweep/storage/directory.h"

namespace troupe::sweep {
namespace {

using Json = nlohmann::json;
using Trials = std::vector<const TrialState*>;

constexpr std::size_t kMaxCurves = 300, kMaxPoints = 240, kMaxTrials = 5000, kMinBest = 1000,
                      kMaxCategories = 1000;
constexpr std::size_t kMaxNote = 500;

std::map<std::uint32_t, Curve> curves_of(const std::string& directory, const Plan& plan, const Trials& ranked,
                                         const std::vector<std::uint32_t>& compared) {
  std::map<std::uint32_t, Curve> out;
  for (std::uint32_t number : compared) out.emplace(number, kMaxPoints);
  for (std::size_t i = 0; i < ranked.size() && i < kMaxCurves; ++i)
    out.emplace(ranked[i]->number, kMaxPoints);
  RecordFollower(journal_of(directory), kJournalKind).poll([&](std::string_view text) {
    if (text.find("\"report\"") == text.npos) return;
    Record record = decode_record(text);
    auto curve = out.find(record.trial);
    for (const auto& [name, value] : record.metrics)
      if (curve != out.end() && name == plan.metric.name && std::isfinite(value))
        curve->second.add(record.step, value, plan.metric.loss(value));
  });
  return out;
}

template <class Key>
Trials sorted_by(const SweepState& state, Key key) {
  Trials trials;
  for (const TrialState& trial : state.trials()) trials.push_back(&trial);
  std::stable_sort(trials.begin(), trials.end(),
                   [&](const TrialState* a, const TrialState* b) { return key(*a) < key(*b); });
  return trials;
}

// Adds the best trials and an even sample of the others to those that must be shown.
void fill_selection(const Trials& ranked, std::set<std::uint32_t>& shown) {
  for (std::size_t i = 0; i < ranked.size() && (i < kMinBest || ranked.size() <= kMaxTrials); ++i)
    shown.insert(ranked[i]->number);
  std::size_t samples = kMaxTrials - std::min(shown.size(), kMaxTrials);
  for (std::size_t i = 0; i < samples && shown.size() < ranked.size(); ++i)
    shown.insert(static_cast<std::uint32_t>(1 + i * ranked.size() / samples));
}

// A list of positive numbers that spans several orders of magnitude is drawn on a logarithmic axis.
const char* scale_of(const Distribution& distribution) {
  if (distribution.kind != Distribution::Kind::categorical)
    return distribution.is_logarithmic() ? "log" : "linear";
  double min = HUGE_VAL;
  double max = -HUGE_VAL;
  for (const Value& value : distribution.values) {
    std::optional<double> number = as_number(value);
    if (!number || !std::isfinite(*number)) return "category";
    min = std::min(min, *number);
    max = std::max(max, *number);
  }
  if (min > 0 && max / min >= 100) return "log";
  return distribution.values.size() <= 12 ? "category" : "linear";
}

Json parameters_of(const Plan& plan, const SweepState& state) {
  Json out = Json::array();
  std::vector<double> shares = importance(plan, state);
  for (std::size_t i = 0; i < plan.space.size(); ++i) {
    if (!plan.space.varies(i)) continue;
    const Distribution& distribution = plan.space.distribution(i);
    Json axis = {{"name", plan.space.name(i)}, {"scale", scale_of(distribution)}};
    std::set<std::string> labels;
    for (const Value& value : distribution.values) {
      if (axis["scale"] == "category" && labels.size() < kMaxCategories &&
          labels.insert(format_value(value)).second)
        axis["categories"].push_back(format_value(value));
    }
    if (out.size() < shares.size()) axis["importance"] = shares[out.size()];
    out.push_back(std::move(axis));
  }
  return out;
}

Json finite_or_null(double value) { return std::isfinite(value) ? Json(value) : Json(); }

// Adds what the comparison of trials shows besides the table.
void add_details(const Plan& plan, const SweepState& state, const TrialState& trial, Json& to) {
  constexpr std::size_t kMaxOtherMetrics = 50;
  if (!std::isnan(trial.best)) to["best_step"] = trial.best_step;
  for (const auto& [index, value] : trial.best_metrics)
    if (to["at_best"].size() < kMaxOtherMetrics) to["at_best"][state.names()[index]] = finite_or_null(value);
  if (state.code().version > 1) to["code"] = trial.code;
  if (!plan.has_repeats()) return;
  to["own"] = finite_or_null(trial.own_value(plan));
  to["standard_error"] = finite_or_null(state.repeats(trial).standard_error);
  for (const auto& [name, value] : plan.repeats[plan.repeat_of(trial.number)])
    to["repeat"][name] = format_value(value);
}

Json trial_of(const Plan& plan, const SweepState& state, const TrialState& trial, const Json& axes) {
  Parameters parameters = plan.parameters(trial.number, trial.at);
  Json out = {{"number", trial.number},
              {"state", to_string(trial.status)},
              {"eligible", !std::isnan(trial.value)},
              {"step", trial.step},
              {"seconds", trial.took},
              {"text", brief(parameters)},
              {"note", trial.note.substr(0, kMaxNote)},
              {"values", Json::array()},
              {"parameters", Json::array()},
              {"curve", Json::array()}};
  if (trial.parent != 0) out["parent"] = trial.parent;
  add_details(plan, state, trial, out);
  for (double value : state.objectives(trial))
    if (!plan.metric.name.empty()) out["values"].push_back(finite_or_null(value));
  for (const Json& axis : axes) {
    auto given = std::find_if(parameters.begin(), parameters.end(),
                              [&](const auto& one) { return axis["name"] == one.first; });
    if (given == parameters.end()) {
      out["parameters"].push_back(nullptr);
    } else if (axis["scale"] == "category") {
      out["parameters"].push_back(format_value(given->second));
    } else {
      out["parameters"].push_back(finite_or_null(as_number(given->second).value_or(NAN)));
    }
  }
  return out;
}

Json trials_of(const std::string& directory, const Plan& plan, const SweepState& state, const Json& axes,
               const std::vector<std::uint32_t>& compared) {
  auto loss = [&](const TrialState& trial) {
    return std::isnan(trial.value) ? HUGE_VAL : plan.metric.loss(trial.value);
  };
  auto end_time = [](const TrialState& trial) {
    return trial.status == TrialStatus::running ? HUGE_VAL : trial.began + trial.took;
  };
  std::vector<std::uint32_t> order(state.trials().size() + 1);
  std::set<std::uint32_t> improved;
  std::uint32_t position = 0;
  double best_loss = HUGE_VAL;
  for (const TrialState* trial : sorted_by(state, end_time)) {
    order[trial->number] = ++position;
    if (loss(*trial) < best_loss && state.sharing().empty()) improved.insert(trial->number);
    best_loss = std::min(best_loss, loss(*trial));
  }
  Trials ranked = sorted_by(state, loss);
  std::vector<std::uint32_t> front = state.winning_front();
  std::set<std::uint32_t> shown(front.begin(), front.end());
  shown.insert(improved.begin(), improved.end());
  shown.insert(compared.begin(), compared.end());
  fill_selection(ranked, shown);
  std::map<std::uint32_t, Curve> curves = curves_of(directory, plan, ranked, compared);
  Json out = Json::array();
  for (std::uint32_t number : shown) {
    Json trial = trial_of(plan, state, state.trials()[number - 1], axes);
    trial["order"] = order[number];
    trial["improved"] = improved.contains(number);
    if (!plan.other_metrics.empty())
      trial["pareto"] = std::find(front.begin(), front.end(), number) != front.end();
    if (auto curve = curves.find(number); curve != curves.end()) trial["curve"] = curve->second.points();
    out.push_back(std::move(trial));
  }
  return out;
}

}  // namespace

std::string report_page(const std::string& directory, const std::vector<std::uint32_t>& compared) {
  JournalReader all(directory);
  const Plan& plan = all.plan();
  const SweepState& state = all.state();
  for (std::uint32_t number : compared) {
    if (number == 0 || number > state.trials().size())
      throw_invalid("cannot compare trial {}; the sweep has {} trials", number, state.trials().size());
  }
  Json data = {{"title", plan.name.empty() ? directory : plan.name},
               {"total", state.trials().size()},
               {"rank_by", plan.describe_ranking()},
               {"repeats", plan.repeats.size()},
               {"changed_code", state.code().changed},
               {"sharing", state.sharing()},
               {"compared", compared},
               {"counts", Json::object()},
               {"metrics", Json::array()}};
  for (TrialStatus status : kTrialStatuses)
    if (state.count(status) > 0) data["counts"][to_string(status)] = state.count(status);
  std::vector<Metric> metrics = plan.other_metrics;
  if (!plan.metric.name.empty()) metrics.insert(metrics.begin(), plan.metric);
  for (const Metric& metric : metrics)
    data["metrics"].push_back({{"name", metric.name}, {"maximize", metric.maximize}});
  data["best"] = state.winner() != nullptr ? Json(state.best()->number) : Json();
  data["parameters"] = parameters_of(plan, state);
  data["trials"] = trials_of(directory, plan, state, data["parameters"], compared);
  // Escapes the user's text, so that no tag can close the enclosing element.
  std::string text;
  for (char letter : data.dump(-1, ' ', true, Json::error_handler_t::replace)) {
    if (letter == '<') {
      text += "\\u003c";
    } else {
      text += letter;
    }
  }
  std::string page = kReportPage;
  std::string mark = "%DATA%";
  return page.replace(page.find(mark), mark.size(), text);
}

}  // namespace troupe::sweep
