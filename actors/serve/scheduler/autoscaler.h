// Computes the number of replicas from their load.
//
// Pure: the caller passes the time. Owner: a Host, under its lock. It averages the requests in progress over
// a window. It scales up if the load has been higher throughout the period `up`, and down if it has been
// lower throughout `down`, so a steady load causes no change. At zero replicas, a request starts one at once.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>

#include "actors/serve/deployment/messages.h"

namespace troupe::serve {

class Autoscaler {
 public:
  using Time = std::chrono::steady_clock::time_point;

  Autoscaler(const Scaling& rules, std::uint32_t replicas);
  // Call it a few times per second.
  std::uint32_t update(Time now, std::size_t in_progress);
  std::uint32_t replicas() const { return replicas_; }

 private:
  struct Sample {
    Time at;
    double in_progress;
    std::uint32_t needed;
  };
  std::uint32_t needed(double in_progress) const;

  Scaling rules_;
  std::uint32_t replicas_;
  std::deque<Sample> samples_;  // The oldest comes first.
  Time begun_{};
};

}  // namespace troupe::serve
