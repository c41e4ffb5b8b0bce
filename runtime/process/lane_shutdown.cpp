#include "runtime/process/lane_shutdown.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/base/log.h"

namespace troupe {

bool stop_lanes(std::span<const std::unique_ptr<Lane>> lanes, const std::string& why,
                std::chrono::steady_clock::time_point deadline) {
  for (const auto& lane : lanes) lane->request_stop(why);
  deadline = std::max(deadline, std::chrono::steady_clock::now() + std::chrono::seconds(1));
  bool have_all_stopped = true;
  for (const auto& lane : lanes) {
    if (lane->join_until(deadline)) continue;
    have_all_stopped = false;
    for (const std::string& code : lane->abandon()) {
      log(Level::error, fmt::format("{}, but {} has not returned, so its thread is left behind; long-running "
                                    "code should check context().cancelled()",
                                    why, code));
    }
  }
  return have_all_stopped;
}

}  // namespace troupe
