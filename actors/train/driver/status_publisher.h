// Publishes the state of a training for its page in the dashboard.
//
// Owner and thread: the run's. The record stays after the run has ended.
#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "troupe/train.h"

namespace troupe::train {

class StatusPublisher {
 public:
  explicit StatusPublisher(const Settings& settings);
  ~StatusPublisher();
  StatusPublisher(const StatusPublisher&) = delete;
  StatusPublisher& operator=(const StatusPublisher&) = delete;

  void formed(const std::string& job_id, std::uint64_t dataset_size, std::uint64_t step);
  void add_steps(const std::vector<StepMetrics>& steps, std::size_t ranks);
  void add_checkpoint(std::uint64_t step);
  void add_lost_time(const std::string& cause, double seconds) { lost_seconds_[cause] += seconds; }
  void update(const Progress& progress);
  void set_state(const char* state);

 private:
  using Clock = std::chrono::steady_clock;
  struct Point {
    std::uint64_t step = 0;
    double steps = 0, loss = 0, samples = 0, seconds = 0, peak_seconds = 0;  // Sums over the steps.
  };
  void publish();

  std::string key_, name_, job_id_, state_ = "starting";
  std::uint64_t dataset_size_ = 1, steps_per_point_ = 1, steps_in_range_ = 1;
  Progress progress_;
  std::vector<Point> curve_;
  std::deque<std::array<std::int64_t, 2>> checkpoints_;  // The step and the Unix time.
  std::map<std::string, double> lost_seconds_;
  Clock::time_point started_ = Clock::now(), published_;
};

}  // namespace troupe::train
