// The values that a trial printed or logged since its last report of the sweep's metric.
//
// A script may write its other metrics before or after the sweep's metric. Those that it had not written
// before its first report are late: they belong to the step of the preceding report.
//
// It is pure. The reader of a trial's reports owns it, and one thread at a time may use it.
#pragma once

#include <set>
#include <string>

#include "actors/sweep/metrics/readings.h"

namespace troupe::sweep {

class PendingMetrics {
 public:
  // `starts_step` means that the value's line has the sweep's metric or a new counter.
  void set(const std::string& name, double value, bool starts_step) {
    set_metric(values_, name, value);
    if (!has_reported_) early_.insert(name);
    if (starts_step || early_.contains(name)) {
      late_.erase(name);
    } else {
      late_.insert(name);
    }
  }
  void note_report() { has_reported_ = true; }
  void clear() {
    values_.clear();
    late_.clear();
  }
  const Metrics& values() const { return values_; }
  bool is_late(const std::string& name) const { return late_.contains(name); }

 private:
  Metrics values_;
  std::set<std::string> early_, late_;
  bool has_reported_ = false;
};

}  // namespace troupe::sweep
