// Decides whether an engine hangs. A busy engine may fail its health check, and a deadlocked one may pass it,
// so the output of the engine counts as well.
//
// Pure: the caller passes the time. Owner: the engine's worker. Thread: one at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace troupe::serve {

struct HangLimits {
  std::chrono::milliseconds unhealthy{30'000};  // Without output and without a successful health check.
  std::chrono::milliseconds stalled{
      120'000};  // Without output while streams are in the middle of a response.
  std::chrono::milliseconds silent{1'800'000};  // Without output while any request waits.
};

struct EngineActivity {
  std::uint64_t parts = 0;  // The total that the engine has sent.
  // The numbers of calls that wait for the engine.
  std::int64_t starting_streams = 0;
  std::int64_t running_streams = 0;
  std::int64_t unstreamed = 0;  // The engine sends nothing while it works on them.
};

class HangWatch {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit HangWatch(const HangLimits& limits) : limits_(limits) {}
  // Returns why the engine must be restarted, or an empty string. Call it several times per second.
  std::string update(Time now, const EngineActivity& activity, bool is_healthy);

 private:
  HangLimits limits_;
  std::optional<Time> last_update_;
  std::uint64_t parts_ = 0;
  Time::duration unhealthy_{};
  Time::duration stalled_{};
  Time::duration silent_{};
};

}  // namespace troupe::serve
