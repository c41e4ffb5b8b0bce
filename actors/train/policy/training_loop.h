// Decides what a training does next. The driver calls next(), and reports the outcome.
//
// Pure. The caller supplies the time, in milliseconds from any origin.
//
//   formed ─ next: a range of steps ─ ─ reached ─ … ─ over
//     └──────────── failed ◀── a rank is lost ──┘
#pragma once

#include <algorithm>
#include <cstdint>

#include "troupe/train.h"

namespace troupe::train {

// Young, 1974. All three values have the same unit.
double best_checkpoint_interval(double cost, double time_between_failures);

class TrainingLoop {
 public:
  using Time = std::int64_t;

  struct StepRange {
    std::uint64_t until = 0;  // The step at which the range ends.
    bool saves = false;       // Whether the state at its start is checkpointed.
  };

  TrainingLoop(const Settings& settings, Time now) : settings_(settings), began_(now) {}

  // All ranks are at this step, and the dataset has this many samples.
  void formed(std::uint64_t step, std::uint64_t samples) { formed(step, samples, step * settings_.batch); }
  void formed(std::uint64_t step, std::uint64_t samples, std::uint64_t position,
              std::uint64_t skipped_batches = 0);
  // The current step has a checkpoint that next() did not ask for.
  void has_checkpoint(Time now);
  bool is_over() const { return step_ >= std::min(steps_, stop_); }
  StepRange next(Time now, bool may_save = true);
  // The ranks have reached this step. `cost` is the time for which a checkpoint blocked them, or 0.
  void reached(std::uint64_t step, Time cost);
  void saved() { is_saving_ = false; }  // The checkpoint of next() has succeeded or failed.
  void abandoned_checkpoint() { is_saving_ = has_saved_ = false; }  // next() then requests another.
  bool evaluates() const;                                           // Whether an evaluation is due.
  bool reports() const;                                             // Whether a new report is due.
  void reported(bool continues);
  // Returns false if there have been too many failures without progress.
  bool failed();

  // Returns the intended time between checkpoints, unless the interval is given in steps.
  Time checkpoint_interval(Time now) const { return settings_.checkpoint_every_ms.value_or(interval(now)); }
  std::uint64_t step() const { return step_; }
  std::uint64_t steps() const { return steps_; }

 private:
  Time interval(Time now) const;
  bool is_checkpoint_due(Time now) const;

  Settings settings_;
  Time began_, saved_at_ = 0, cost_ = 0;
  std::uint64_t step_ = 0, steps_ = 1, furthest_ = 0, reported_ = 0, saved_step_ = 0, stop_ = UINT64_MAX;
  int failures_ = 0, in_a_row_ = 0;
  bool has_saved_ = false, is_saving_ = false;
};

}  // namespace troupe::train
