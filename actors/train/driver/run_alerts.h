// Raises the alerts of a training's invariants, and adds each to the cluster's events when it begins.
//
// Owner and thread: the run's. A thread of its own watches the progress, because the run may be waiting.
#pragma once

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "actors/train/rank/rank.h"

namespace troupe::train {

class RunAlerts {
 public:
  explicit RunAlerts(const Settings& settings);
  ~RunAlerts();  // Ends the alerts.
  RunAlerts(const RunAlerts&) = delete;
  RunAlerts& operator=(const RunAlerts&) = delete;

  // Checks the replicas and the samples. The reports are complete unless a rank has failed.
  void check_reports(const std::vector<Report>& reports, std::uint64_t first_step, bool are_complete);
  void check_checkpoint(std::uint64_t saved_step, std::uint64_t step, std::int64_t interval_ms);
  void reached(std::uint64_t step, double step_seconds);  // The first call starts the watch on progress.

 private:
  using Clock = std::chrono::steady_clock;
  void set(const std::string& cause, const std::string& message);  // It requires the lock.
  void watch_progress();

  const Settings& settings_;
  std::uint64_t saved_step_ = 0;
  Clock::time_point saved_at_ = Clock::now();
  std::mutex mutex_;  // Guards the following members.
  std::condition_variable ended_;
  std::map<std::string, std::string> messages_;  // By cause.
  std::uint64_t furthest_step_ = 0;
  Clock::time_point progressed_at_ = Clock::now();
  std::int64_t step_ms_ = 0;
  bool has_started_ = false, has_ended_ = false;
  std::thread watcher_;
};

}  // namespace troupe::train
