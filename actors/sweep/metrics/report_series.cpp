#include "actors/sweep/metrics/report_series.h"

#include <algorithm>

namespace troupe::sweep {

// Decides whether this attempt continues from a checkpoint or starts over.
std::int64_t ReportSeries::steps_before(const std::optional<Counter>& counter) const {
  const Progress::Mark& checkpoint = attempt_.progress.checkpoint;
  for (const Progress::Mark& mark : {attempt_.progress.last, checkpoint})
    if (counter && mark.label && counter->value > *mark.label) return mark.step;
  if (counter && (checkpoint.label || counter->value < static_cast<double>(checkpoint.step))) return 0;
  return attempt_.has_files ? checkpoint.step : 0;
}

// Which reports are thinned depends on their number alone, so that a sweep is reproducible.
bool ReportSeries::is_due(const Report& report, double value) const {
  if ((attempt_.until > 0 && report.step >= attempt_.until) || count_ <= 1000) return true;
  if (plan_.metric.reaches_target(value) && !plan_.metric.reaches_target(plan_.metric.loss(best_loss_)))
    return true;
  return count_ % (count_ <= 100'000 ? 100 : 10'000) == 0;
}

bool ReportSeries::add(Report report, double value, std::optional<Counter> counter,
                       const std::optional<Counter>& header) {
  // Every rank of a distributed program may print the same line.
  if (counter && counter->is_step && count_ > 0 && counter->value == label_ && value == value_) return false;
  if (!counter && header) {
    // An earlier line may show a setting, such as the number of epochs. A counter proves itself by growing.
    std::optional<double> before = count_ > 0 ? label_ : attempt_.progress.last.label;
    counter = header;
    counter->is_step = header->is_step && before && header->value > *before;
  }
  if (count_ == 0) {
    step_ = steps_before(counter);
    offset_ = attempt_.progress.counts_from_zero || (counter && counter->value < 1) ? 1 : 0;
    // Weights & Biases counts reports for its bands. A counter that starts beyond the last step counts
    // batches.
    double limit = static_cast<double>(std::max(plan_.max_steps(), 2 * (step_ + 1)));
    bool counts_batches = plan_.max_steps() > 0 && counter && counter->value > limit;
    counts_reports_ =
        plan_.step_key.empty() && (plan_.stopping.kind == Stopping::Kind::bands || counts_batches);
  } else {
    report.origin.clear();
  }
  ++count_;
  ++step_;
  if (counter && counter->is_step && !counts_reports_)
    step_ = std::max(step_, static_cast<std::int64_t>(counter->value) + offset_);
  if (counter) label_ = counter->value;
  value_ = value;
  report.step = step_;
  report.label = label_;
  bool is_kept = is_due(report, value);
  bool is_best = std::isfinite(value) && plan_.metric.loss(value) < best_loss_;
  if (is_best) best_loss_ = plan_.metric.loss(value);
  thinned_last_.reset();
  (is_best ? thinned_best_ : thinned_last_) = std::move(report);
  if (is_kept) finish();
  return is_kept;
}

void ReportSeries::finish() {
  for (std::optional<Report>* thinned : {&thinned_best_, &thinned_last_})
    if (auto report = std::exchange(*thinned, {})) kept_.push_back(std::move(*report));
}

}  // namespace troupe::sweep
