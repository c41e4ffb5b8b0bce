#include "runtime/process/reports.h"

#include <chrono>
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

std::chrono::nanoseconds used_time(clockid_t clock) {
  timespec used{};
  ::clock_gettime(clock, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

// A busy process reports even during one long call, and so learns when to record a timeline. The control
// thread's own time waits for a larger step, because each report would otherwise cause the next one.
void count_processor_time(bool is_flush) {
  constexpr std::chrono::milliseconds kStep{10}, kStepOfOtherThreads{1};
  static telemetry::Series& seconds = **find_series(telemetry::Kind::counter, "troupe_cpu_seconds_total",
                                                    "CPU time used by drivers and workers.");
  static std::chrono::nanoseconds counted{0}, counted_of_others{0};
  std::chrono::nanoseconds all = used_time(CLOCK_PROCESS_CPUTIME_ID);
  std::chrono::nanoseconds others = all - used_time(CLOCK_THREAD_CPUTIME_ID);
  if (!is_flush && all - counted < kStep && others - counted_of_others < kStepOfOtherThreads) return;
  counted_of_others = others;
  seconds.add(std::chrono::duration<double>(all - std::exchange(counted, all)).count());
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
      [](telemetry::Report&, bool is_flush) {
        CallMeter::update_series();
        count_processor_time(is_flush);
      },
      variable_is("TROUPE_TIMELINE", "1"));
}

}  // namespace troupe
