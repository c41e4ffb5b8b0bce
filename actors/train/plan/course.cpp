#include "actors/train/plan/course.h"

#include <algorithm>
#include <cmath>

namespace troupe::train {
namespace {

constexpr int kMostInARow = 10;                     // failures without a step between them
constexpr Course::Time kUntilOneFails = 3'600'000;  // what is expected of machines that nothing is known of
constexpr Course::Time kLeastInterval = 1'000;

}  // namespace

void Course::formed(std::uint64_t step, std::uint64_t samples) {
  step_ = step;
  steps_ = settings_.steps;
  if (settings_.epochs > 0) steps_ = (settings_.epochs * samples + settings_.batch - 1) / settings_.batch;
}

Course::Stretch Course::next(Time now, bool may_save) {
  Stretch out{steps_, false};
  for (std::uint64_t each : {settings_.evaluate_every, settings_.report_every})
    if (each > 0) out.until = std::min(out.until, (step_ / each + 1) * each);
  if (settings_.folder.empty() || is_saving_ || !may_save) return out;
  // The first one shows whether the folder can be written.
  out.saves = !has_saved_ || now - saved_at_ >= interval(now);
  if (out.saves) {
    has_saved_ = is_saving_ = true;
    saved_at_ = now;
  }
  return out;
}

// Half of what is lost when somebody fails is the way since the last checkpoint: the sum of that and of what
// the checkpoints cost is least here (Young 1974).
Course::Time Course::interval(Time now) const {
  double between = static_cast<double>(now - began_ + kUntilOneFails) / (failures_ + 1);
  double best = std::sqrt(2 * static_cast<double>(std::max<Time>(cost_, 1)) * between);
  return std::max(kLeastInterval, static_cast<Time>(best));
}

void Course::reached(std::uint64_t step, Time cost) {
  if (cost > 0) cost_ = cost;
  step_ = step;
  if (step <= furthest_) return;
  furthest_ = step;
  in_a_row_ = 0;
}

bool Course::evaluates() const {
  return settings_.evaluate_every > 0 && (is_over() || step_ % settings_.evaluate_every == 0);
}

bool Course::reports() const {
  return settings_.report_every > 0 && step_ > reported_ &&
         (is_over() || step_ % settings_.report_every == 0);
}

void Course::reported(bool goes_on) {
  reported_ = step_;
  if (!goes_on) stop_ = step_;
}

bool Course::failed() {
  ++failures_;
  is_saving_ = false;
  return ++in_a_row_ < kMostInARow;
}

}  // namespace troupe::train
