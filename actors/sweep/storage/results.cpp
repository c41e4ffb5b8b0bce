#include "actors/sweep/storage/results.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <functional>
#include <set>

#include "actors/sweep/storage/directory.h"

namespace troupe::sweep {
namespace {

constexpr std::chrono::seconds kSoonest{1};

std::string number_or_none(double number) { return std::isnan(number) ? "" : show_number(number); }

// A spreadsheet would run text that starts like a formula. The apostrophe marks it as text.
std::string csv_text(const std::string& text) {
  std::size_t first = text.find_first_not_of(' ');
  bool is_formula = first != text.npos && std::string_view("=+-@\t\r").find(text[first]) != text.npos;
  return csv_field(is_formula ? "'" + text : text);
}

std::set<std::uint32_t> front_of(const SweepState& state) {
  std::vector<std::uint32_t> front = state.winning_front();
  return {front.begin(), front.end()};
}

double metric_value(const IndexedMetrics& metrics, std::size_t name) {
  for (const auto& [id, value] : metrics)
    if (id == name) return value;
  return std::nan("");
}

std::string json_of_metrics(const SweepState& state, const IndexedMetrics& metrics) {
  std::string out;
  for (const auto& [id, value] : metrics)
    out += (out.empty() ? "" : ",") + quote_json(state.names()[id]) + ":" + json_number(value);
  return "{" + out + "}";
}

// A mean is NaN unless every repeat of the point is complete and has the metric.
IndexedMetrics mean_best_metrics(const SweepState& state, const TrialState& trial) {
  Repeats repeats = state.repeats(trial);
  IndexedMetrics means = trial.best_metrics;
  for (auto& [index, mean] : means) {
    mean = std::isnan(repeats.mean) ? NAN : 0;
    for (const TrialState& one : repeats.trials)
      mean += metric_value(one.best_metrics, index) / static_cast<double>(repeats.trials.size());
  }
  return means;
}

struct Column {
  std::string title;
  std::function<double(const TrialState&)> value;
};

// Returns the columns that only some sweeps have. They follow the others, which thus keep their positions.
std::vector<Column> further_columns(const Plan& plan, const SweepState& state) {
  std::vector<Column> columns;
  if (plan.has_repeats()) {
    columns = {
        {"point", [&](const TrialState& trial) { return plan.point_of(trial.number); }},
        {"mean_" + plan.metric.name, [](const TrialState& trial) { return trial.value; }},
        {"standard_error", [&](const TrialState& trial) { return state.repeats(trial).standard_error; }}};
  }
  if (state.code().version > 1)
    columns.push_back({"code", [](const TrialState& trial) { return trial.code; }});
  auto has_earlier_best = [](const TrialState& trial) {
    return trial.best_step != 0 && trial.best_step != trial.step;
  };
  if (std::ranges::none_of(state.trials(), has_earlier_best)) return columns;
  columns.push_back({"best_step", [](const TrialState& trial) {
                       return std::isnan(trial.best) ? NAN : static_cast<double>(trial.best_step);
                     }});
  for (std::size_t i = 0; i < state.names().size(); ++i) {
    if (state.names()[i] != plan.metric.name)
      columns.push_back({state.names()[i] + "_at_best",
                         [i](const TrialState& trial) { return metric_value(trial.best_metrics, i); }});
  }
  return columns;
}

}  // namespace

std::string json_details(const Plan& plan, const SweepState& state, const TrialState& trial) {
  std::string out;
  if (!std::isnan(trial.best))
    out += ",\"best_step\":" + std::to_string(trial.best_step) +
           ",\"metrics_at_best\":" + json_of_metrics(state, trial.best_metrics);
  if (plan.has_repeats())
    out += ",\"point\":" + std::to_string(plan.point_of(trial.number)) +
           ",\"standard_error\":" + json_number(state.repeats(trial).standard_error) +
           ",\"mean_metrics_at_best\":" + json_of_metrics(state, mean_best_metrics(state, trial));
  if (trial.code != 0) out += ",\"code\":" + std::to_string(trial.code);
  return out;
}

std::string csv_field(const std::string& text) {
  if (text.find_first_of(",\"\r\n") == text.npos) return text;
  std::string out = "\"";
  for (char letter : text) out += letter == '"' ? std::string("\"\"") : std::string(1, letter);
  return out + "\"";
}

// Readers identify columns by name, so a parameter whose name is already taken gets a prefix.
std::string Results::column(const std::string& parameter, const SweepState& state) const {
  bool is_taken = std::find(state.names().begin(), state.names().end(), parameter) != state.names().end();
  for (const char* own : {"trial", "state", "step", "seconds", "note"})
    is_taken = is_taken || parameter == own;
  is_taken = is_taken || (parameter == "parent" && plan_.pbt) ||
             (parameter == "pareto" && !plan_.other_metrics.empty());
  return is_taken || parameter == "best_" + plan_.metric.name ? "parameter." + parameter : parameter;
}

std::string Results::csv(const SweepState& state) const {
  std::string out = "trial,state";
  for (std::size_t i = 0; i < plan_.space.size(); ++i)
    out += "," + csv_text(column(plan_.space.name(i), state));
  if (!plan_.metric.name.empty()) out += "," + csv_field("best_" + plan_.metric.name);
  out += ",step";
  for (const std::string& name : state.names()) out += "," + csv_text(name);
  if (plan_.pbt) out += ",parent";
  if (!plan_.other_metrics.empty()) out += ",pareto";
  out += ",seconds,note";
  std::vector<Column> further = further_columns(plan_, state);
  for (const Column& one : further) {
    bool is_taken = plan_.space.has(one.title) || std::ranges::count(state.names(), one.title) > 0;
    out += "," + csv_text(is_taken ? "sweep." + one.title : one.title);
  }
  out += "\n";
  std::set<std::uint32_t> front = front_of(state);
  for (const TrialState& trial : state.trials()) {
    out += std::to_string(trial.number) + "," + to_string(trial.status);
    Parameters parameters = plan_.parameters(trial.number, trial.at);
    auto parameter = parameters.begin();
    for (std::size_t i = 0; i < plan_.space.size(); ++i) {
      out += ",";
      if (parameter == parameters.end() || parameter->first != plan_.space.name(i))
        continue;  // It is inactive.
      const Value& value = (parameter++)->second;
      out += as_number(value) ? format_value(value) : csv_text(format_value(value));
    }
    if (!plan_.metric.name.empty()) out += "," + number_or_none(trial.best);
    out += "," + std::to_string(trial.step);
    for (std::size_t i = 0; i < state.names().size(); ++i)
      out += "," + number_or_none(metric_value(trial.metrics, i));
    if (plan_.pbt) out += trial.parent == 0 ? "," : "," + std::to_string(trial.parent);
    if (!plan_.other_metrics.empty()) out += front.contains(trial.number) ? ",True" : ",False";
    out += "," + show_number(std::round(trial.took * 1000) / 1000) + "," + csv_text(trial.note);
    for (const Column& one : further) out += "," + number_or_none(one.value(trial));
    out += "\n";
  }
  return out;
}

std::string Results::json_lines(const SweepState& state) const {
  std::string out;
  std::set<std::uint32_t> front = front_of(state);
  for (const TrialState& trial : state.trials()) {
    out += "{\"trial\":" + std::to_string(trial.number) + ",\"state\":\"" + to_string(trial.status) +
           "\",\"parameters\":" + to_json(plan_.parameters(trial.number, trial.at));
    if (!plan_.metric.name.empty())
      out += ",\"best\":" + json_number(trial.best) + ",\"value\":" + json_number(trial.value);
    if (trial.parent != 0) out += ",\"parent\":" + std::to_string(trial.parent);
    if (!plan_.other_metrics.empty())
      out += front.contains(trial.number) ? ",\"pareto\":true" : ",\"pareto\":false";
    out +=
        ",\"step\":" + std::to_string(trial.step) + ",\"metrics\":" + json_of_metrics(state, trial.metrics);
    out += json_details(plan_, state, trial);
    out += ",\"began\":" + json_number(trial.began) + ",\"seconds\":" + json_number(trial.took);
    if (!trial.note.empty()) out += ",\"note\":" + quote_json(trial.note);
    out += "}\n";
  }
  return out;
}

void Results::write(const SweepState& state, bool at_once) {
  auto begun = std::chrono::steady_clock::now();
  if (final_ || (begun < due_ && !at_once)) return;
  write_file(directory_ + "/trials.csv", csv(state));
  write_file(directory_ + "/trials.jsonl", json_lines(state));
  final_ = at_once;
  auto now = std::chrono::steady_clock::now();
  due_ = now + std::max<std::chrono::steady_clock::duration>(kSoonest, 20 * (now - begun));
}

}  // namespace troupe::sweep
