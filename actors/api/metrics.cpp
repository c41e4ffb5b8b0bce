#include "troupe/metrics.h"

#include "core/base/thread_sanitizer.h"
#include "core/config/find_cluster.h"
#include "core/telemetry/metric_table.h"
#include "core/telemetry/notes.h"
#include "core/telemetry/scrape.h"
#include "troupe/errors.h"

namespace troupe {
namespace {

telemetry::Series& found(Result<telemetry::Series*> series) {
  if (!series) throw_failure(series.error());
  return **series;
}

}  // namespace

telemetry::Counter counter(const std::string& name, const std::string& help,
                           const telemetry::Labels& labels) {
  tsan::LibraryScope hidden;
  return telemetry::Counter(found(find_series(telemetry::Kind::counter, name, help, labels)));
}

telemetry::Gauge gauge(const std::string& name, const std::string& help, const telemetry::Labels& labels) {
  tsan::LibraryScope hidden;
  return telemetry::Gauge(found(find_series(telemetry::Kind::gauge, name, help, labels)));
}

telemetry::Histogram histogram(const std::string& name, const std::string& help,
                               const telemetry::Labels& labels, const std::vector<double>& bounds) {
  tsan::LibraryScope hidden;
  return telemetry::Histogram(found(find_series(telemetry::Kind::histogram, name, help, labels, bounds)));
}

void raise_alert(const std::string& cause, const std::string& message) {
  static const std::string process = std::to_string(telemetry::new_arrow());
  telemetry::post_alert(cause, process, message);
}

void telemetry::show(const std::string& board, const std::string& key, const std::string& json, bool lasts) {
  post(Note{board, key, json, lasts});
}

void telemetry::tell_end(const std::string& what, const std::string& why, bool has_failed) {
  post(Ending{what, why, has_failed});
}

void telemetry::answer_scrape(const HttpRequest& request, HttpReply& reply, bool is_admitted) {
  auto token = cluster_token(false);
  if (!token) return reply.send(503, token.error().message, "text/plain");
  if (is_admitted || admit_scraper(request, reply, *token)) reply.send(200, own_metrics(), kMetricsType);
}

}  // namespace troupe
