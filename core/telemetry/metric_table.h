// Aggregates the metrics of many processes, and formats them for Prometheus.
//
// Pure. Counters and histograms outlive their sources. A gauge is the sum over the live sources.
#pragma once

#include <map>
#include <set>
#include <string>

#include "core/telemetry/report.h"

namespace troupe::telemetry {

class MetricTable {
 public:
  static constexpr std::size_t kMaxLines = 200'000;  // The limit of the formatted text.

  // Returns false if the table is full, or if the name already has another kind or other bounds.
  bool add(const Sample& update, std::uint64_t source = 0);
  void forget(std::uint64_t source);
  std::string text() const;

 private:
  using Key = std::pair<std::string, std::string>;  // name, labels
  struct Entry {
    Sample sum;
    std::map<std::uint64_t, double> parts;  // A gauge's value by source.
  };
  bool clashes(const Sample& update) const;
  void forget(const Key& key, std::uint64_t source);

  std::map<Key, Entry> entries_;
  std::map<std::uint64_t, std::set<Key>> gauges_;  // by source
  std::size_t lines_ = 0;
};

std::string own_metrics();  // Returns this process's series in Prometheus format.

}  // namespace troupe::telemetry
