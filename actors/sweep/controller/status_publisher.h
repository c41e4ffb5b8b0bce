// Publishes a sweep's progress, and its latest trials with their curves, for the dashboard and Prometheus.
//
// Owner: the controller, whose plan and state outlive it. Thread: its actor's.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "actors/sweep/controller/curve.h"
#include "actors/sweep/controller/view.h"

namespace troupe::sweep {

class StatusPublisher {
 public:
  static constexpr std::uint32_t kShown = 5000, kPoints = 32;  // Minimum trials; maximum points per curve.

  StatusPublisher(const std::string& directory, const Plan& plan, const SweepState& state);
  void take(const Record& record);
  void refresh(std::uint32_t trial);      // The trial changed without a record of its own.
  void expedite() { next_update_ = {}; }  // The next call of show() does not wait for the update interval.
  void show(const View& view);            // Publishes the changes.

 private:
  std::string json_of(const TrialState& trial);

  std::string directory_;
  const Plan& plan_;
  const SweepState& state_;
  std::map<std::uint32_t, Curve> curves_;
  std::set<std::uint32_t> changed_;
  bool has_ended_ = false;
  std::uint32_t first_ = 1;  // The first trial that is shown.
  std::uint32_t last_shown_ = 0;
  std::chrono::steady_clock::time_point next_update_{};
};

}  // namespace troupe::sweep
