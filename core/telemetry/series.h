// The metrics of this process.
//
// A series lives as long as the process. Thread-safe. Finding a series takes a lock, and using it does not.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/telemetry/report.h"

namespace troupe::telemetry {

class alignas(64) Series {
 public:
  explicit Series(Sample what);

  void add(double amount) { value_.fetch_add(amount, std::memory_order_relaxed); }
  void set(double value) { value_.store(value, std::memory_order_relaxed); }
  void observe(double value, std::uint64_t times = 1);
  Sample read() const;
  const Sample& what() const { return what_; }

 private:
  std::atomic<double> value_;
  std::vector<std::atomic<std::uint64_t>> counts_;
  const Sample what_;
};

inline constexpr std::size_t kMaxSeries = 1000;
const std::vector<double>& usual_seconds();  // Bucket bounds from 1 µs to 1,000 s.

// Returns the same series for the same name and labels. Series beyond kMaxSeries are dropped and counted.
// Fails with invalid_argument if Prometheus forbids the name, or if it has another kind or other bounds.
Result<Series*> find_series(Kind kind, const std::string& name, const std::string& help,
                            const Labels& labels = {}, const std::vector<double>& bounds = {});
std::vector<Sample> read_series();  // In order of creation.

std::string write_labels(Labels labels);

}  // namespace troupe::telemetry
