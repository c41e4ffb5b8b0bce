#include "actors/serve/engine/hang_watch.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "troupe/text.h"

namespace troupe::serve {
namespace {

std::string describe_hang(const char* what, std::chrono::milliseconds limit) {
  return fmt::format("{} for {} (hang_timeout)", what, text::format_limit(limit));
}

}  // namespace

std::string HangWatch::update(Time now, const EngineActivity& activity, bool is_healthy) {
  // After a longer gap, the whole machine was probably suspended.
  constexpr Time::duration kMaxStep = std::chrono::seconds(2);
  Time::duration step = std::min(now - std::exchange(last_update_, now).value_or(now), kMaxStep);
  if (std::exchange(parts_, activity.parts) != activity.parts) {
    unhealthy_ = {};
    stalled_ = {};
    silent_ = {};
    return "";
  }
  unhealthy_ = is_healthy ? Time::duration() : unhealthy_ + step;
  stalled_ = activity.running_streams > 0 && activity.unstreamed == 0 ? stalled_ + step : Time::duration();
  // This time adds up across requests, because each of them times out sooner.
  if (activity.starting_streams + activity.running_streams + activity.unstreamed > 0) silent_ += step;
  if (unhealthy_ > limits_.unhealthy) return describe_hang("failed its health check", limits_.unhealthy);
  if (stalled_ > limits_.stalled) return describe_hang("produced no token", limits_.stalled);
  if (silent_ > limits_.silent) return describe_hang("answered no request", limits_.silent);
  return "";
}

}  // namespace troupe::serve
