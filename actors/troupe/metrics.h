// Custom metrics, spans and alerts for Prometheus, `troupe timeline` and the dashboard.
//
//   static auto images = troupe::counter("images_total", "Images that were decoded.");
//   auto decoding = troupe::span("decode");
//   images.add(batch.size());
//
// All functions are thread-safe. Looking up a metric takes a lock, so keep the result; it is copyable and
// valid until the process exits. Processes report to the head every second, which sums their values, so use a
// label to keep them apart. Series beyond 1,000 per process are dropped. A name that Prometheus does not
// allow, or that has another metric type, throws InvalidArgument. The prefix `troupe_` is reserved.
#pragma once

#include <cmath>
#include <string>
#include <string_view>
#include <vector>

#include "core/telemetry/series.h"
#include "core/telemetry/spans.h"
#include "core/telemetry/text.h"
#include "troupe/detail/library_abi.h"

namespace troupe {

class HttpRequest;
class HttpReply;

namespace telemetry {

class Counter {
 public:
  explicit Counter(Series& series) : series_(&series) {}
  void add(double amount = 1) const {  // Ignores negative and non-finite amounts.
    if (amount > 0 && std::isfinite(amount)) series_->add(amount);
  }

 private:
  Series* series_;
};

class Gauge {
 public:
  explicit Gauge(Series& series) : series_(&series) {}
  void set(double value) const { series_->set(value); }  // NaN removes the value.

 private:
  Series* series_;
};

class Histogram {
 public:
  explicit Histogram(Series& series) : series_(&series) {}
  void observe(double value) const { series_->observe(value); }
  Sample read() const { return series_->read(); }  // Returns this process's observations.

 private:
  Series* series_;
};

// Publishes a status record for the dashboard; empty JSON removes it. The record disappears when this process
// exits, unless `lasts` is set. This is meant for libraries.
void show(const std::string& board, const std::string& key, const std::string& json, bool lasts = false);
// Adds an entry to `troupe events`.
void tell_end(const std::string& what, const std::string& why, bool has_failed);
// Responds with this process's metrics if the request has the cluster token or `is_admitted` is set.
void answer_scrape(const HttpRequest& request, HttpReply& reply, bool is_admitted);

}  // namespace telemetry

// The name of a counter ends in `_total`.
telemetry::Counter counter(const std::string& name, const std::string& help = "",
                           const telemetry::Labels& labels = {});
telemetry::Gauge gauge(const std::string& name, const std::string& help = "",
                       const telemetry::Labels& labels = {});
// Takes up to 64 increasing bucket bounds. The default covers 1 microsecond to 1,000 seconds.
telemetry::Histogram histogram(const std::string& name, const std::string& help = "",
                               const telemetry::Labels& labels = {},
                               const std::vector<double>& bounds = telemetry::usual_seconds());

// Records a timeline span that lasts until the result is destroyed.
inline telemetry::Span span(std::string_view name) { return {name, "own"}; }

// Shows an alert in `troupe status` and on the dashboard until it is raised again with an empty message or
// this process exits. `cause` is one word, and becomes the label of the metric `troupe_alarms`.
void raise_alert(const std::string& cause, const std::string& message);

}  // namespace troupe
