#include <fmt/ranges.h>

#include <map>

#include "actors/support/named_values.h"
#include "actors/train/driver/run.h"
#include "actors/train/report/announce.h"
#include "troupe/metrics.h"

namespace troupe::train {
namespace {

// Returns the steps that the ranks have reported, with the model's values averaged over the ranks.
std::vector<StepMetrics> merge_steps(const std::vector<Report>& reports) {
  struct Mean {
    double sum = 0, count = 0;
  };
  struct Merging {
    const StepMetrics* first = nullptr;
    std::map<std::string, Mean> means;
    std::map<std::string, double> sums;
    std::uint64_t peak_memory = 0;
  };
  std::map<std::uint64_t, Merging> by_step;
  for (const Report& report : reports) {
    for (const StepMetrics& step : report.steps) {
      Merging& merging = by_step[step.step];
      if (merging.first == nullptr) merging.first = &step;
      for (const auto& [name, value] : step.values) {
        merging.means[name].sum += value;
        ++merging.means[name].count;
      }
      for (const auto& [name, value] : step.sums) merging.sums[name] += value;
      merging.peak_memory = std::max(merging.peak_memory, step.peak_memory);
    }
  }
  std::vector<StepMetrics> merged;
  for (const auto& [number, merging] : by_step) {
    StepMetrics& step = merged.emplace_back(*merging.first);
    step.values.clear();
    for (const auto& [name, mean] : merging.means) step.values.emplace_back(name, mean.sum / mean.count);
    step.sums.assign(merging.sums.begin(), merging.sums.end());
    step.peak_memory = merging.peak_memory;
  }
  return merged;
}

}  // namespace

void TrainingRun::record_steps(const std::vector<Report>& reports) {
  for (const Report& report : reports) {
    progress_.skipped_batches = std::max(progress_.skipped_batches, report.cursor.skipped_batches);
    if (!report.first_skipped || std::exchange(has_announced_skip_, true)) continue;
    constexpr std::size_t kMaxListed = 64;
    std::vector<std::uint64_t> samples = detail::part_of_batch(*report.first_skipped, 0, 1).samples;
    samples.resize(std::min(samples.size(), kMaxListed));
    announce(
        fmt::format("training skipped a batch after step {}, because its loss or gradient was NaN or "
                    "infinite; its samples are {}{}",
                    report.first_skipped->step, fmt::join(samples, ", "),
                    report.first_skipped->size > kMaxListed ? " and more" : ""));
  }
  std::vector<StepMetrics> steps = merge_steps(reports);
  if (steps.empty()) return;
  status_publisher_.add_steps(steps, reports.size());
  alerts_.reached(steps.back().step, steps.back().seconds);
  last_logged_step_ = steps.back().step;
  tracker_.add_steps(steps);
}

void TrainingRun::update_progress() {
  progress_.steps = loop_.is_over() ? loop_.step() : loop_.steps();
  progress_.ranks = rank_group_.views();
  std::vector<double> seconds;
  seconds.reserve(progress_.ranks.size());
  for (const RankView& rank : progress_.ranks) seconds.push_back(rank.per_sample);
  // The ranks of a divided model wait for each other within a pass, so their times reveal no straggler.
  auto slow = settings_.parallel.divides_model() ? std::nullopt : straggler_detector_.observe(seconds);
  progress_.slow = slow ? describe_straggler(*slow, progress_.ranks[slow->rank]) : std::string();
  raise_alert("slow_rank", progress_.slow);
  std::optional<std::size_t> slow_rank = slow ? std::optional(slow->rank) : std::nullopt;
  if (std::exchange(slow_rank_, slow_rank) != slow_rank) slow_since_ = steady_ms();
  status_publisher_.update(progress_);
  is_shown_ = false;
}

void TrainingRun::show_progress() {
  if (!std::exchange(is_shown_, true) && callbacks_.on_progress) callbacks_.on_progress(progress_);
}

bool TrainingRun::needs_evaluation() const {
  // The checkpoint from which a run resumes may remain the best.
  bool competes =
      settings_.evaluates_at_start && loop_.step() == first_step_ && checkpoint_manager_.awaits_best();
  return evaluated_step_ != loop_.step() &&
         (competes || loop_.reports() ||
          (loop_.evaluates() && (loop_.step() > 0 || settings_.evaluates_at_start)));
}

bool TrainingRun::evaluate() {
  std::string problem;
  auto reports = rank_group_.call_all(
      [](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::evaluate>(); }, problem);
  if (!problem.empty()) {
    failed(problem);
    return false;
  }
  evaluated_step_ = loop_.step();
  tracker_.add_evaluation(loop_.step(), std::move(reports.front().evaluation));
  if (!checkpoint_manager_.improves(progress_.evaluation)) return true;
  if (!save()) {
    evaluated_step_.reset();
    return false;
  }
  if (is_saved())
    checkpoint_manager_.keep_as_best(progress_.evaluation);
  else
    announce(fmt::format("step {} has the best {} so far, but it is not kept, because its checkpoint failed",
                         loop_.step(), settings_.best_metric));
  return true;
}

// The training is complete and saved, so a failure costs only the samples.
void TrainingRun::sample() {
  std::string problem;
  std::vector<Report> reports;
  try {
    if (!settings_.best_metric.empty()) recovery_.load_best(problem);
    if (problem.empty())
      reports = rank_group_.call_all(
          [](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::sample>(); }, problem);
  } catch (const std::exception& error) {
    problem = error.what();
  }
  if (problem.empty())
    callbacks_.on_samples(reports.front().generated);
  else
    announce("warning: cannot generate samples: " + problem);
}

void TrainingRun::report() {
  Metrics values = progress_.evaluation;
  if (find_named(values, "loss") == nullptr) values.emplace(values.begin(), "loss", progress_.loss);
  loop_.reported(callbacks_.on_report(static_cast<std::int64_t>(loop_.step()), values));
}

}  // namespace troupe::train
