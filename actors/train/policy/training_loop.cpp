#include "actors/train/policy/training_loop.h"

#include <algorithm>
#include <cmath>

#include "actors/train/policy/batches.h"

namespace troupe::train {
namespace {

constexpr int kMaxFailuresInARow = 10;                    // Failures without a new step between them.
constexpr TrainingLoop::Time kAssumedUptime = 3'600'000;  // The assumed time between failures at the start.
constexpr TrainingLoop::Time kMinInterval = 1'000;

}  // namespace

double best_checkpoint_interval(double cost, double time_between_failures) {
  return std::sqrt(2 * cost * time_between_failures);
}

void TrainingLoop::formed(std::uint64_t step, std::uint64_t samples, std::uint64_t position,
                          std::uint64_t skipped_batches) {
  step_ = step;
  saved_step_ = std::min(saved_step_, step);
  steps_ = total_steps(settings_, samples, step, position, skipped_batches);
}

void TrainingLoop::has_checkpoint(Time now) {
  has_saved_ = true;
  saved_at_ = now;
  saved_step_ = step_;
}

TrainingLoop::StepRange TrainingLoop::next(Time now, bool may_save) {
  StepRange out{steps_, false};
  for (std::uint64_t each :
       {settings_.evaluate_every, settings_.report_every, settings_.checkpoint_every_steps.value_or(0),
        settings_.local_sgd ? settings_.local_sgd->every : 0, settings_.peer_checkpoint_every})
    if (each > 0) out.until = std::min(out.until, (step_ / each + 1) * each);
  out.saves = !settings_.folder.empty() && may_save && is_checkpoint_due(now);
  if (out.saves) {
    has_checkpoint(now);
    is_saving_ = true;
  }
  return out;
}

bool TrainingLoop::is_checkpoint_due(Time now) const {
  if (!has_saved_) return true;  // The first checkpoint shows whether the directory is writable.
  if (auto steps = settings_.checkpoint_every_steps; steps && step_ / *steps > saved_step_ / *steps)
    return true;
  if (is_saving_) return false;
  if (settings_.checkpoint_every_ms) return now - saved_at_ >= *settings_.checkpoint_every_ms;
  return !settings_.checkpoint_every_steps && now - saved_at_ >= interval(now);
}

// A failure loses half an interval on average. This minimizes that loss plus the cost of the checkpoints.
TrainingLoop::Time TrainingLoop::interval(Time now) const {
  double between = static_cast<double>(now - began_ + kAssumedUptime) / (failures_ + 1);
  double best = best_checkpoint_interval(static_cast<double>(std::max<Time>(cost_, 1)), between);
  return std::max(kMinInterval, static_cast<Time>(best));
}

void TrainingLoop::reached(std::uint64_t step, Time cost) {
  if (cost > 0) cost_ = cost;
  step_ = step;
  if (step <= furthest_) return;
  furthest_ = step;
  in_a_row_ = 0;
}

bool TrainingLoop::evaluates() const {
  return settings_.evaluate_every > 0 && (is_over() || step_ % settings_.evaluate_every == 0);
}

bool TrainingLoop::reports() const {
  return settings_.report_every > 0 && step_ > reported_ &&
         (is_over() || step_ % settings_.report_every == 0);
}

void TrainingLoop::reported(bool continues) {
  reported_ = step_;
  if (!continues) stop_ = step_;
}

bool TrainingLoop::failed() {
  ++failures_;
  is_saving_ = false;
  return ++in_a_row_ < kMaxFailuresInARow;
}

}  // namespace troupe::train
