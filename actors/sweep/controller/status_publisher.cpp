#include "actors/sweep/controller/status_publisher.h"

#include <fmt/core.h>

#include <span>

#include <cmath>

#include "actors/support/named_values.h"
#include "troupe/metrics.h"

namespace troupe::sweep {
namespace {

// The dashboard refreshes once a second.
constexpr std::chrono::milliseconds kUpdateInterval{500};

std::string few_digits(double number) {
  return std::isfinite(number) ? fmt::format("{:.6g}", number) : "null";
}

}  // namespace

StatusPublisher::StatusPublisher(const std::string& directory, const Plan& plan, const SweepState& state)
    : directory_(directory), plan_(plan), state_(state) {}

void StatusPublisher::take(const Record& record) {
  if (record.trial < first_ || record.trial > state_.trials().size() + 1) return;
  changed_.insert(record.trial);
  if (const double* value = find_named(record.metrics, plan_.metric.name))
    curves_.try_emplace(record.trial, kPoints)
        .first->second.add(record.step, *value, plan_.metric.loss(*value));
  // Trials are removed in bulk, because the page fetches all of them after each removal.
  if (record.trial < first_ + kShown + kShown / 5) return;
  for (; first_ + kShown <= record.trial; ++first_) {
    curves_.erase(first_);
    changed_.erase(first_);
    if (first_ <= last_shown_) telemetry::show("trials " + directory_, std::to_string(first_), "");
  }
}

void StatusPublisher::refresh(std::uint32_t trial) {
  if (trial >= first_) changed_.insert(trial);
}

std::string StatusPublisher::json_of(const TrialState& trial) {
  std::string curve;
  for (const auto& [step, value] : curves_.try_emplace(trial.number, kPoints).first->second.points())
    curve += (curve.empty() ? "[" : ",[") + std::to_string(step) + "," + few_digits(value) + "]";
  constexpr std::size_t kShownMetrics = 20;
  std::string metrics;
  const IndexedMetrics& shown = plan_.metric.name.empty() ? trial.metrics : trial.best_metrics;
  for (const auto& [index, value] : std::span(shown).first(std::min(kShownMetrics, shown.size())))
    metrics += (metrics.empty() ? "[" : ",[") + telemetry::quote(state_.names()[index], 100) + "," +
               few_digits(value) + "]";
  return "{\"metrics\":[" + metrics + "],\"state\":" + quote_json(to_string(trial.status)) +
         ",\"best\":" + few_digits(trial.value) + ",\"step\":" + std::to_string(trial.step) +
         ",\"parameters\":" + to_json(plan_.parameters(trial.number, trial.at)) +
         ",\"note\":" + telemetry::quote(trial.note, 300) + ",\"curve\":[" + curve + "]}";
}

void StatusPublisher::show(const View& view) {
  auto now = std::chrono::steady_clock::now();
  if (now < next_update_ && !view.over) return;
  next_update_ = now + kUpdateInterval;
  last_shown_ = view.begun;
  for (std::uint32_t number : std::exchange(changed_, {}))
    if (number <= state_.trials().size())
      telemetry::show("trials " + directory_, std::to_string(number), json_of(state_.trials()[number - 1]),
                      true);
  if (view.over && !std::exchange(has_ended_, true))
    telemetry::tell_end("the sweep in " + directory_,
                        fmt::format("{}; {} of {} trials failed", view.closed, view.failed, view.begun),
                        view.has_no_result());
  double best = view.best.trial != 0 ? view.best.best : NAN;
  gauge("troupe_sweep_best", "The best value of a sweep's metric.", {{"sweep", directory_}}).set(best);
  std::string json = "{\"metric\":" + quote_json(plan_.metric.name) +
                     ",\"sign\":" + few_digits(plan_.metric.loss(1)) + ",\"best\":" + few_digits(best) +
                     ",\"parameters\":" + telemetry::quote(view.best.parameters) +
                     ",\"closed\":" + quote_json(view.closed) + ",\"trials\":" + std::to_string(view.begun);
  for (TrialStatus status : kTrialStatuses) {
    json += "," + quote_json(to_string(status)) + ":" + std::to_string(state_.count(status));
    gauge("troupe_sweep_trials", "Trials by state.", {{"sweep", directory_}, {"state", to_string(status)}})
        .set(state_.count(status));
  }
  telemetry::show("sweeps", directory_, json + "}", true);
}

}  // namespace troupe::sweep
