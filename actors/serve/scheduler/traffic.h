// The requests of one version under one name, for Prometheus and the dashboard.
//
// Owner: its Host. Thread: any may count, but only the gateway's actor takes samples.
#pragma once

#include <chrono>
#include <deque>
#include <string>

#include "troupe/metrics.h"

namespace troupe::serve {

// The observations that a histogram has received between the last two calls of advance().
class RecentObservations {
 public:
  explicit RecentObservations(telemetry::Histogram histogram)
      : histogram_(histogram), seen_(histogram.read().counts) {}

  void advance();
  double count() const { return count_; }
  std::string quantile(double share) const;  // As JSON. It is null without observations.

 private:
  telemetry::Histogram histogram_;
  std::vector<std::uint64_t> seen_;
  telemetry::Sample recent_;
  double count_ = 0;
};

class Traffic {
 public:
  Traffic(const std::string& name, std::uint32_t version);

  void count(int status, std::chrono::nanoseconds time = {}) const;
  void count_queue_time(std::chrono::nanoseconds time) const;
  void count_batch(std::size_t rows) const { batch_size_.observe(static_cast<double>(rows)); }
  void set_queue_length(std::size_t requests) const { queue_length_.set(static_cast<double>(requests)); }
  // Call it every second. Returns [[responses/s, median, 99th percentile in s], …] of the last two minutes.
  std::string take_sample();

 private:
  explicit Traffic(const telemetry::Labels& labels);

  telemetry::Histogram answered_;
  telemetry::Counter refused_, failed_;
  telemetry::Histogram queue_time_, batch_size_;
  telemetry::Gauge queue_length_;
  RecentObservations recent_{answered_};
  std::chrono::steady_clock::time_point sampled_at_ = std::chrono::steady_clock::now();
  std::deque<std::string> history_;
};

}  // namespace troupe::serve
