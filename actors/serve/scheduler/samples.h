// A few recent requests of each route that a version has answered. They are replayed on the next version.
//
// Owner: the version's host. Thread: any. Large requests are left out.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <mutex>
#include <vector>

#include "actors/serve/model/probe.h"

namespace troupe::serve {

class Samples {
 public:
  using Clock = std::chrono::steady_clock;

  // Returns true for the first requests of each route, and then once per second. The caller then adds its
  // request.
  bool is_due(Route route, Clock::time_point now);
  // It replaces the oldest one of its route. A synthetic request is kept only until a client has sent one.
  void add(Probe probe);
  std::vector<Probe> all() const;  // Within each route, the latest comes first.

 private:
  static constexpr std::size_t kRoutes = 3;

  std::array<std::atomic<Clock::duration>, kRoutes> next_{};  // Since the epoch of the clock.
  std::array<std::atomic<std::size_t>, kRoutes> taken_{};
  mutable std::mutex mutex_;
  std::array<std::vector<Probe>, kRoutes> kept_;
};

}  // namespace troupe::serve
