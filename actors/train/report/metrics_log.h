// Publishes the metrics of steps and evaluations: to the terminal, to the files of Trainer::log_dir(), and to
// the cluster's metrics.
//
// Owner: the run. Thread: its own. The constructor throws if the files cannot be created. A later write error
// is announced, and training continues.
#pragma once

#include <fstream>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/train/report/metrics_file.h"
#include "troupe/train.h"

namespace troupe::train {

class MetricsLog {
 public:
  explicit MetricsLog(const Settings& settings);

  void set_job_id(std::string job_id) { job_id_ = std::move(job_id); }
  // Declares that the training has no earlier steps, so that it leaves the lines of other trainings.
  void start_new_run();
  // Removes the later steps from metrics.jsonl, after a rollback or a resume.
  void continue_after(std::uint64_t step);
  void add_steps(const std::vector<StepMetrics>& steps, std::uint64_t skipped_batches);
  void add_evaluation(std::uint64_t step, const Metrics& evaluation);

 private:
  void write(std::uint64_t step, double time, const std::string& prefix, const Metrics& values);
  void print(std::uint64_t step, const Metrics& values) const;
  void set_gauges(const std::string& prefix, const Metrics& values) const;
  // Calls `change` and flushes the files, if there are any.
  void update_files(const std::function<void()>& change);

  std::string directory_, job_id_;
  std::uint64_t print_every_;
  std::optional<MetricsFile> file_;
  std::ofstream events_;
  bool has_failed_ = false;
};

}  // namespace troupe::train
