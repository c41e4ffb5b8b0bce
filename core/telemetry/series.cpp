#include "core/telemetry/series.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <mutex>

#include "core/telemetry/text.h"

namespace troupe::telemetry {
namespace {

constexpr std::size_t kMaxBounds = 64, kMaxLabels = 16, kLongestLabel = 200;

struct Registry {
  Registry() {
    all.emplace_back(Sample{Kind::counter, "troupe_series_refused_total", "",
                            "Uses of metric series that were rejected because of the series limits."});
  }
  std::mutex mutex;
  std::deque<Series> all;
  std::map<std::pair<std::string, std::string>, Series*> by_name;
  Series nowhere{{Kind::histogram}};
};

Registry& registry() {
  static auto* const kept = new Registry;  // Threads may use it while the process exits.
  return *kept;
}

bool is_metric_name(const std::string& name) {
  auto fits = [](char c) {
    return c == '_' || (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
  };
  return !name.empty() && name.size() <= kLongestLabel && name[0] > '9' && !name.starts_with("__") &&
         std::all_of(name.begin(), name.end(), fits);
}

const char* fault_of(const std::string& name, const Labels& labels, const std::vector<double>& bounds) {
  if (!is_metric_name(name))
    return "the name must start with a letter and contain only letters, digits and _";
  if (labels.size() > kMaxLabels || bounds.size() > kMaxBounds)
    return "at most 16 labels and 64 bucket bounds are allowed";
  for (const auto& label : labels) {
    auto is_same = [&](const auto& other) { return other.first == label.first; };
    if (!is_metric_name(label.first) || label.first == "le" ||
        std::count_if(labels.begin(), labels.end(), is_same) > 1)
      return "label names must be unique, contain only letters, digits and _, and not be `le`";
  }
  for (std::size_t i = 0; i < bounds.size(); ++i)
    if (!std::isfinite(bounds[i]) || (i > 0 && bounds[i] <= bounds[i - 1]))
      return "bucket bounds must be finite and strictly increasing";
  return nullptr;
}

}  // namespace

Series::Series(Sample what)
    : value_(what.kind == Kind::gauge ? NAN : 0),
      counts_(what.kind == Kind::histogram ? what.bounds.size() + 1 : 0),
      what_(std::move(what)) {}

void Series::observe(double value, std::uint64_t times) {
  if (!std::isfinite(value)) return;
  auto at = std::lower_bound(what_.bounds.begin(), what_.bounds.end(), value) - what_.bounds.begin();
  counts_[static_cast<std::size_t>(at)].fetch_add(times, std::memory_order_relaxed);
  add(value * static_cast<double>(times));
}

Sample Series::read() const {
  Sample out = what_;
  out.value = value_;
  out.counts.assign(counts_.begin(), counts_.end());
  return out;
}

const std::vector<double>& usual_seconds() {
  static const auto* const bounds =
      new std::vector<double>{1e-6, 1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 5e-4, 0.001, 0.0025, 0.005, 0.01, 0.025,
                              0.05, 0.1,  0.25,   0.5,  1,    2.5,    5,    10,    30,     100,   1000};
  return *bounds;
}

std::string write_labels(Labels labels) {
  std::sort(labels.begin(), labels.end());
  std::string out;
  for (const auto& [name, value] : labels)
    out.append(out.empty() ? "" : ",").append(name).append("=").append(quote_label(value, kLongestLabel));
  return out;
}

Result<Series*> find_series(Kind kind, const std::string& name, const std::string& help, const Labels& labels,
                            const std::vector<double>& bounds) {
  auto refuse = [&](const char* why) {
    return Error(ErrorKind::invalid_argument, fmt::format("metric \"{}\": {}", name, why));
  };
  if (const char* fault = fault_of(name, labels, bounds)) return refuse(fault);
  std::pair key(name, write_labels(labels));
  Registry& known = registry();
  std::lock_guard hold(known.mutex);
  if (auto kin = known.by_name.lower_bound({name, ""});
      kin != known.by_name.end() && kin->first.first == name) {
    if (kin->second->what().kind != kind || kin->second->what().bounds != bounds)
      return refuse(
          "a metric with this name but a different type or bucket bounds already exists; choose another "
          "name");
  }
  if (auto found = known.by_name.find(key); found != known.by_name.end()) return found->second;
  if (known.all.size() > kMaxSeries) {
    known.all.front().add(1);
    return &known.nowhere;
  }
  return known.by_name[key] = &known.all.emplace_back(Sample{kind, name, key.second, help, 0, bounds});
}

std::vector<Sample> read_series() {
  std::lock_guard hold(registry().mutex);
  std::vector<Sample> out;
  for (const Series& one : registry().all) out.push_back(one.read());
  return out;
}

}  // namespace troupe::telemetry
