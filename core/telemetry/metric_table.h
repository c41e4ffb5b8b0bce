// The metrics of many processes, added up, and their text for Prometheus.
//
// Pure. Counters and histograms outlive those who counted; a gauge is the sum over the sources that are
// there.
#pragma once

#include <map>
#include <set>
#include <string>

#include "core/telemetry/report.h"

namespace troupe::telemetry {

class MetricTable {
 public:
  static constexpr std::size_t kMaxLines = 200'000;  // of the text

  // False: there is no room, or its name has another kind or other bounds.
  bool add(const Sample& update, std::uint64_t source = 0);
  void forget(std::uint64_t source);
  std::string text() const;

 private:
  using Key = std::pair<std::string, std::string>;  // name, labels
  struct Entry {
    Sample sum;
    std::map<std::uint64_t, double> parts;  // of a gauge
  };
  bool clashes(const Sample& update) const;
  void forget(const Key& key, std::uint64_t source);

  std::map<Key, Entry> entries_;
  std::map<std::uint64_t, std::set<Key>> gauges_;  // by source
  std::size_t lines_ = 0;
};

std::string own_metrics();  // the text of this process's series

}  // namespace troupe::telemetry
