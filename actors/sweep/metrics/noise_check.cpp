#include "actors/sweep/metrics/noise_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "actors/support/named_values.h"

namespace troupe::sweep {
namespace {

constexpr std::size_t kNoiseWindow = 20;  // The reports with which the best one is compared.
constexpr double kMaxLuck = 0.05;         // Relative to their median.

// Pure noise changes its direction at two of three reports, and a learning curve hardly ever.
bool zigzags(const std::deque<double>& values) {
  std::size_t turns = 0;
  double direction = 0;
  for (std::size_t i = 1; i < values.size(); ++i) {
    double change = values[i] - values[i - 1];
    if (change * direction < 0) ++turns;
    if (change != 0) direction = change;
  }
  return 3 * turns >= values.size();
}

}  // namespace

void NoiseCheck::add(const Plan& plan, const Record& report) {
  double value = named_or(report.metrics, plan.metric.name, NAN);
  if (plan.ranks_by_last || !std::isfinite(value)) return;
  Series& series = running_[report.trial];
  series.latest.push_back(value);
  if (series.latest.size() > kNoiseWindow) series.latest.pop_front();
  ++series.since_best;
  if (std::isnan(series.best) || plan.metric.loss(value) < plan.metric.loss(series.best)) {
    series.best = value;
    series.best_step = report.step;
    series.since_best = 0;
  }
  if (series.since_best <= kNoiseWindow / 2 || series.around_best.size() < kNoiseWindow)
    series.around_best = series.latest;
}

std::string NoiseCheck::end(const Plan& plan, std::uint32_t trial) {
  auto entry = running_.extract(trial);
  if (!entry) return {};
  const Series& series = entry.mapped();
  if (series.around_best.size() < kNoiseWindow || !zigzags(series.around_best)) return {};
  std::deque<double> sorted = series.around_best;
  std::ranges::sort(sorted);
  double median = sorted[kNoiseWindow / 2];
  if (std::abs(series.best - median) <= kMaxLuck * std::abs(median)) return {};
  return fmt::format(
      "{0}noise decides the best value of {1}, so the noisiest trial may win; set troupe.rank_by to last or "
      "to {{mean_of_last: {2}}}, or report {1} less often\n"
      "  {3:.4g} is the best value of trial {4}, at step {5}\n"
      "  {6:.4g} is the median of the {2} reports around it: {7:.3g}\n"
      "  {8:.4g} is its last value",
      kWarningPrefix, plan.metric.name, kNoiseWindow, series.best, trial, series.best_step, median,
      fmt::join(series.around_best, " "), series.latest.back());
}

}  // namespace troupe::sweep
