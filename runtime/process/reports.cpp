#include "runtime/process/reports.h"

#include <cstdlib>
#include <string_view>

#include "runtime/call/meter.h"

namespace troupe {
namespace {

bool variable_is(const char* name, std::string_view value) {
  const char* given = std::getenv(name);
  return given != nullptr && given == value;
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
      loop, head, [](telemetry::Report&) { CallMeter::update_series(); },
      variable_is("TROUPE_TIMELINE", "1"));
}

}  // namespace troupe
