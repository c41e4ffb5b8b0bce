// The metrics of this process.
//
// Owner: the process; a series lives as long as that. Thread: any. To find one takes a lock, to use it none.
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
const std::vector<double>& usual_seconds();  // bounds from a microsecond to 1,000 s

// The same for the same name and labels. Those beyond kMostSeries go nowhere, and are counted.
// invalid_argument: Prometheus allows no such name, or it has another kind or other bounds already.
Result<Series*> find_series(Kind kind, const std::string& name, const std::string& help,
                            const Labels& labels = {}, const std::vector<double>& bounds = {});
std::vector<Sample> read_series();  // in the order in which they were made

std::string write_labels(Labels labels);

}  // namespace troupe::telemetry
