// Passes the steps and evaluations of a training to its log, its Progress and the user's callbacks.
//
// Owner and thread: the run's. The callbacks must outlive it, and their exceptions propagate.
#pragma once

#include "actors/train/report/metrics_log.h"

namespace troupe::train {

struct ProgressTracker {
  // `steps` is not empty.
  void add_steps(const std::vector<StepMetrics>& steps) {
    log.add_steps(steps, progress.skipped_batches);
    progress.last_step = steps.back();
    for (const StepMetrics& step : steps) {
      progress.samples += step.samples;
      if (callbacks.on_step) callbacks.on_step(step);
    }
  }

  void add_evaluation(std::uint64_t step, Metrics evaluation) {
    progress.evaluation = std::move(evaluation);
    progress.evaluated = step;
    log.add_evaluation(step, progress.evaluation);
    if (callbacks.on_evaluation) callbacks.on_evaluation(step, progress.evaluation);
  }

  const detail::Callbacks& callbacks;
  MetricsLog log;
  Progress progress = {};
};

}  // namespace troupe::train
