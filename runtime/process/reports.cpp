#include "runtime/process/reports.h"

#include <cstdlib>
#include <ctime>
#include <string_view>

#include "runtime/call/meter.h"

namespace troupe {
namespace {

bool variable_is(const char* name, std::string_view value) {
  const char* given = std::getenv(name);
  return given != nullptr && given == value;
}

// Sending a report uses CPU time itself, so the counter advances in steps that an idle process rarely
// reaches. A busy process reports even during one long call, and so learns when to record a timeline.
void count_processor_time(bool is_last_report) {
  constexpr std::clock_t kStepMs = 10;
  static telemetry::Series& seconds = **find_series(telemetry::Kind::counter, "troupe_cpu_seconds_total",
                                                    "CPU time used by drivers and workers.");
  static std::clock_t counted = 0;
  std::clock_t now = std::clock() / (CLOCKS_PER_SEC / 1000);
  if (now - counted < kStepMs && !is_last_report) return;
  seconds.add(static_cast<double>(now - std::exchange(counted, now)) / 1000);
}

}  // namespace

void meter_calls(std::size_t lanes) {
  if (!variable_is("TROUPE_METRICS", "0")) CallMeter::make_all(lanes);
}

std::unique_ptr<telemetry::Reporter> report_through(Executor& loop, ControlPlane& plane) {
  auto head = [&plane] {
    return telemetry::Reporter::Head{
        plane.session().map([](auto& session) -> capnp::Capability::Client { return session; }),
        plane.sessions()};
  };
  return std::make_unique<telemetry::Reporter>(
      loop, head,
      [](telemetry::Report& report) {
        CallMeter::update_series();
        count_processor_time(report.last);
      },
      variable_is("TROUPE_TIMELINE", "1"));
}

}  // namespace troupe
