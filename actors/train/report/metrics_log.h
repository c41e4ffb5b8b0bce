// Publishes the metrics of steps and evaluations: to the terminal, to the files of Trainer::log_dir(), and to
// the cluster's metrics.
//
// Owner: the run. Thread: its own. The constructor throws if the files cannot be created. A later write error
// is announced, and training continues.
#pragma once

#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "troupe/train.h"

namespace troupe::train {

class MetricsLog {
 public:
  explicit MetricsLog(const Settings& settings);

  void set_job_id(std::string job_id) { job_id_ = std::move(job_id); }
  void add_steps(const std::vector<StepMetrics>& steps, std::uint64_t skipped_batches);
  void add_evaluation(std::uint64_t step, const Metrics& evaluation);

 private:
  void write(std::uint64_t step, double time, const std::string& prefix, const Metrics& values);
  void print(std::uint64_t step, const Metrics& values) const;
  void set_gauges(const std::string& prefix, const Metrics& values) const;
  void flush();

  std::string directory_, job_id_;
  std::uint64_t print_every_;
  std::ofstream lines_, events_;
  bool has_failed_ = false;
};

}  // namespace troupe::train
