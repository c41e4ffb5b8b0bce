// Reports the progress of a run on standard output, in metrics.jsonl, for TensorBoard and to a sweep.
// metrics.jsonl has one line for each step, also after a rollback or a resume.
//
// Owner: the run. Thread: the one that calls Trainer::run(). Errors: Failure if a file cannot be written.
#pragma once

#include <chrono>
#include <fstream>
#include <optional>

#include "actors/finetune/io/files.h"
#include "actors/train/report/metrics_file.h"
#include "troupe/finetune.h"
#include "troupe/text.h"

namespace troupe::finetune {

// Returns val_loss, base_val_loss and their perplexities, as far as they are known.
Json describe_validation(std::optional<double> loss, std::optional<double> base_loss);

void remove_event_files(const std::filesystem::path& output);

class Reporter {
 public:
  Reporter(const Config& config, std::uint64_t steps, bool writes_tensorboard);

  void add_step(const train::StepMetrics& step);
  void add_evaluation(std::uint64_t step, double loss, std::optional<double> base_loss);
  // The same for a finished run, whose metrics.jsonl stays as it is.
  void repeat_evaluation(std::uint64_t step, double loss, std::optional<double> base_loss);
  void add_progress(const train::Progress& progress);
  void print(const std::string& line) { status_.print(line); }

 private:
  void announce_evaluation(std::uint64_t step, double loss, std::optional<double> base_loss, Json values);
  void write_events(std::uint64_t step, const std::string& prefix, const Json& values);

  train::MetricsFile file_;
  std::filesystem::path events_directory_;  // It is empty without TensorBoard.
  std::ofstream events_;                    // The first step opens it, after an earlier run is removed.
  std::optional<double> unwritten_base_loss_;
  std::uint64_t steps_;
  double ranks_, peak_flops_;
  bool reports_steps_to_sweep_;
  double mean_seconds_ = 0;
  std::string straggler_;
  text::StatusLine status_{stdout};
  std::optional<std::chrono::steady_clock::time_point> printed_at_;
};

}  // namespace troupe::finetune
