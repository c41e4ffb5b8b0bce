#include "actors/sweep/metrics/report_series.h"

#include <algorithm>

namespace troupe::sweep {

// Decides whether this attempt continues from a checkpoint or starts over.
std::int64_t ReportSeries::steps_before(const std::optional<Counter>& counter) const {
  const Progress::Mark& checkpoint = attempt_.progress.checkpoint;
  for (const Progress::Mark& mark : {attempt_.progress.last, checkpoint})
    if (counter && mark.label && counter->value > *mark.label) return mark.step;
  if (!counter) return plan_.pbt && attempt_.has_files ? checkpoint.step : 0;
  // Version 1 recorded no counters.
  bool continues =
      !checkpoint.label && attempt_.has_files && counter->value >= static_cast<double>(checkpoint.step);
  return continues ? checkpoint.step : 0;
}

void ReportSeries::start(const std::optional<Counter>& counter) {
  step_ = steps_before(counter);
  is_undecided_ =
      !counter && step_ == 0 && attempt_.has_files && attempt_.until > attempt_.progress.checkpoint.step;
  offset_ = attempt_.progress.counts_from_zero || (counter && counter->value == 0) ? 1 : 0;
  // Weights & Biases counts reports for its bands.
  bool is_fraction = counter && counter->value != std::floor(counter->value);
  counts_reports_ = plan_.step_key.empty() && (plan_.stopping.kind == Stopping::Kind::bands || is_fraction);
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
    start(counter);
  } else {
    report.origin.clear();
  }
  // A counter that starts beyond the last step, or jumps there from 0, counts batches.
  bool is_start = count_ == 0 || (count_ == 1 && label_ == 0.0);
  auto limit = static_cast<double>(std::max(plan_.max_steps(), 2 * (step_ + 1)));
  if (is_start && plan_.step_key.empty() && plan_.max_steps() > 0 && counter && counter->value > limit)
    counts_reports_ = true;
  bool has_step = counter && counter->is_step && !counts_reports_;
  // An epoch may have a line for each batch, or for each rank, and one rank may be an epoch behind.
  bool repeats_step =
      has_step && count_ > 0 && (counter->value == label_ || counter->value == previous_label_);
  report.is_numbered = has_step && (!label_ || counter->value > *label_);
  ++count_;
  step_ = std::max(repeats_step ? step_ : step_ + 1,
                   has_step ? static_cast<std::int64_t>(counter->value) + offset_ : 0);
  if (counter && !repeats_step) previous_label_ = std::exchange(label_, counter->value);
  if (count_ > attempt_.until - attempt_.progress.checkpoint.step) is_undecided_ = false;
  value_ = value;
  report.step = step_;
  report.label = label_;
  bool is_kept = is_due(report, value);
  bool is_best = std::isfinite(value) && plan_.metric.loss(value) < best_loss_;
  if (is_best) best_loss_ = plan_.metric.loss(value);
  thinned_last_.emplace_back(std::move(report), is_best);
  if (thinned_last_.size() > plan_.averaged_reports) {
    if (thinned_last_.front().second) thinned_best_ = std::move(thinned_last_.front().first);
    thinned_last_.pop_front();
  }
  if (is_best) thinned_best_.reset();
  if (is_kept) keep_thinned();
  return is_kept;
}

void ReportSeries::finish() {
  keep_thinned();
  std::int64_t checkpoint = attempt_.progress.checkpoint.step;
  if (!std::exchange(is_undecided_, false) || (count_ > checkpoint && checkpoint + count_ != attempt_.until))
    return;
  step_ += checkpoint;
  for (Report& report : kept_) {
    report.step += checkpoint;
    report.late.step += checkpoint;
  }
}

void ReportSeries::keep_thinned() {
  if (auto best = std::exchange(thinned_best_, {})) kept_.push_back(std::move(*best));
  for (auto& last : std::exchange(thinned_last_, {})) kept_.push_back(std::move(last.first));
}

}  // namespace troupe::sweep
