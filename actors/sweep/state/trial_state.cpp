#include "actors/sweep/state/trial_state.h"

namespace troupe::sweep {

const char* to_string(TrialStatus status) {
  constexpr const char* kNames[] = {"running", "waiting", "paused",    "complete",
                                    "stopped", "failed",  "timed_out", "diverged"};
  return kNames[static_cast<int>(status)];
}

bool TrialHistory::add(TrialState& trial, const Plan& plan, const Report& report, double value) {
  const Metric& metric = plan.metric;
  auto forget_after = [&](std::int64_t step) {
    auto is_later = [&](const auto& one) { return one.first > step; };
    std::erase_if(improvements, is_later);
    std::erase_if(latest, is_later);
  };
  if (has_reported && report.source > source) {
    forget_after(progress.checkpoint.step);
    judged_step = progress.checkpoint.step;
  } else if (!has_reported) {
    forget_after(report.step - 1);
  }
  has_reported = true;
  source = report.source;
  bool improves = std::isfinite(value) &&
                  (improvements.empty() || metric.loss(value) < metric.loss(improvements.back().second));
  if (improves) improvements.emplace_back(report.step, value);
  std::int64_t best_step = improvements.empty() ? 0 : improvements.back().first;
  if (std::exchange(trial.best_step, best_step) != best_step || improves) trial.best_metrics.clear();
  progress.last = {report.step, report.label};
  progress.counts_from_zero = progress.counts_from_zero || report.label == 0.0;
  trial.has_metric = true;
  trial.best = improvements.empty() ? NAN : improvements.back().second;
  trial.last = value;
  trial.recent = value;
  if (std::isfinite(value)) {
    latest.emplace_back(report.step, value);
    if (latest.size() > plan.averaged_reports) latest.pop_front();
    double sum = 0;
    for (const auto& one : latest) sum += one.second;
    trial.recent = sum / static_cast<double>(latest.size());
  }
  trial.step = report.step;
  return improves;
}

void TrialHistory::start_attempt() {
  has_reported = false;
  is_finishing = false;
  extra_reports = 0;
  renewals = 0;
  overruns = false;
}

}  // namespace troupe::sweep
