// Metrics, spans and alarms of one's own, for Prometheus, `troupe timeline` and the dashboard.
//
//   static auto images = troupe::counter("images_total", "Images that were decoded.");
//   auto decoding = troupe::span("decode");
//   images.add(batch.size());
//
// Thread: any. To find a metric takes a lock: keep what is returned, which may be copied and lives as long as
// the process. The head hears each second and adds up all processes: give them a label to keep them apart. A
// process has 1,000 series; more are dropped. InvalidArgument: Prometheus allows no such name, or it is used
// for another kind. Names that begin with `troupe_` are those of Troupe's libraries.
#pragma once

#include <cmath>
#include <string>
#include <string_view>
#include <vector>

#include "core/telemetry/series.h"
#include "core/telemetry/spans.h"
#include "core/telemetry/text.h"

namespace troupe {

class HttpRequest;
class HttpReply;

namespace telemetry {

class Counter {
 public:
  explicit Counter(Series& series) : series_(&series) {}
  void add(double amount = 1) const {  // what is below 0, or not finite, does not count
    if (amount > 0 && std::isfinite(amount)) series_->add(amount);
  }

 private:
  Series* series_;
};

class Gauge {
 public:
  explicit Gauge(Series& series) : series_(&series) {}
  void set(double value) const { series_->set(value); }  // until its process ends; NaN: it has none

 private:
  Series* series_;
};

class Histogram {
 public:
  explicit Histogram(Series& series) : series_(&series) {}
  void observe(double value) const { series_->observe(value); }
  Sample read() const { return series_->read(); }  // what this process has observed

 private:
  Series* series_;
};

// For libraries. What the dashboard shows under a key of a board; no text takes it away. It goes with this
// process, unless it `lasts`.
void show(const std::string& board, const std::string& key, const std::string& json, bool lasts = false);
// A line of `troupe events`.
void tell_end(const std::string& what, const std::string& why, bool has_failed);
// Answers with this process's metrics: whoever shows the cluster's token, or `is_admitted` already.
void answer_scrape(const HttpRequest& request, HttpReply& reply, bool is_admitted);

}  // namespace telemetry

// The name of a counter ends in `_total`.
telemetry::Counter counter(const std::string& name, const std::string& help = "",
                           const telemetry::Labels& labels = {});
telemetry::Gauge gauge(const std::string& name, const std::string& help = "",
                       const telemetry::Labels& labels = {});
// Up to 64 rising bounds; the usual ones are for seconds, from a microsecond to 1,000.
telemetry::Histogram histogram(const std::string& name, const std::string& help = "",
                               const telemetry::Labels& labels = {},
                               const std::vector<double>& bounds = telemetry::usual_seconds());

// In the timeline from now until what is returned is destroyed.
inline telemetry::Span span(std::string_view name) { return {name, "own"}; }

// Stands in `troupe status` and on the dashboard until it is called without words, or this process ends.
// `cause`: one word, the label of `troupe_alarms`.
void raise_alarm(const std::string& cause, const std::string& words);

}  // namespace troupe
