#include "actors/serve/scheduler/traffic.h"

namespace troupe::serve {
namespace {

constexpr std::size_t kHistorySamples = 120;

// Interpolates linearly within the bucket, as Prometheus does.
std::string value_at(double rank, const telemetry::Sample& of) {
  for (std::size_t i = 0; rank > 0 && i < of.bounds.size(); rank -= static_cast<double>(of.counts[i++])) {
    double below = i > 0 ? of.bounds[i - 1] : 0, count = static_cast<double>(of.counts[i]);
    if (rank <= count) return std::to_string(below + (of.bounds[i] - below) * rank / count);
  }
  return "null";
}

}  // namespace

void RecentObservations::advance() {
  recent_ = histogram_.read();
  count_ = 0;
  for (std::size_t i = 0; i < seen_.size(); ++i) {
    recent_.counts[i] -= std::exchange(seen_[i], recent_.counts[i]);
    count_ += static_cast<double>(recent_.counts[i]);
  }
}

std::string RecentObservations::quantile(double share) const { return value_at(share * count_, recent_); }

Traffic::Traffic(const std::string& name, std::uint32_t version)
    : Traffic(telemetry::Labels{{"model", name}, {"version", std::to_string(version)}}) {}

Traffic::Traffic(const telemetry::Labels& labels)
    : answered_(histogram("troupe_request_seconds",
                          "Latency of successful requests, including queue time and model time.", labels)),
      refused_(counter("troupe_requests_refused_total",
                       "Requests rejected because they were invalid or the server was overloaded.", labels)),
      failed_(
          counter("troupe_requests_failed_total", "Requests that failed in the model or timed out.", labels)),
      queue_time_(
          histogram("troupe_request_queue_seconds", "Time that requests waited for a replica.", labels)),
      batch_size_(histogram("troupe_request_batch_size", "Rows in each successful call to the model.", labels,
                            {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024})),
      queue_length_(
          gauge("troupe_request_queue_length", "Requests that are waiting for a replica.", labels)) {
  set_queue_length(0);
}

void Traffic::count_queue_time(std::chrono::nanoseconds time) const {
  queue_time_.observe(std::chrono::duration<double>(time).count());
}

void Traffic::count(int status, std::chrono::nanoseconds time) const {
  if (status == 200) return answered_.observe(std::chrono::duration<double>(time).count());
  (status < 500 ? refused_ : failed_).add();
}

std::string Traffic::take_sample() {
  auto now = std::chrono::steady_clock::now();
  std::chrono::duration<double> passed = now - std::exchange(sampled_at_, now);
  recent_.advance();
  history_.push_back("[" + std::to_string(std::llround(recent_.count() / passed.count())) + "," +
                     recent_.quantile(0.5) + "," + recent_.quantile(0.99) + "]");
  if (history_.size() > kHistorySamples) history_.pop_front();
  std::string out;
  for (const std::string& one : history_) out.append(out.empty() ? "[" : ",").append(one);
  return out + "]";
}

}  // namespace troupe::serve
