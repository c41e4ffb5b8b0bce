// How many replicas there are to be, by what they have to do.
//
// Pure: time is told. Owner: a Host, under its lock. It follows the average of requests in progress over a
// window; it grows when there has been more to do for the whole time `up`, and shrinks when there has been
// less for the whole time `down`: under a steady load it is steady. With none it begins at once when a
// request comes.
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
  // To be called a few times a second.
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
  std::deque<Sample> looks_;  // the latest last
  Time begun_{};
};

}  // namespace troupe::serve
