// The pauses of a loop that polls a GPU. They start at 5 microseconds and grow to 0.5 ms. Not thread-safe.
#pragma once

#include <chrono>
#include <thread>
#include <utility>

#include "core/base/backoff.h"

namespace troupe {

class PollingBackoff {
 public:
  void pause() { std::this_thread::sleep_for(std::exchange(pause_, backoff_.next())); }
  bool is_at_maximum() const { return pause_ == kLongest; }

 private:
  static constexpr std::chrono::microseconds kLongest{500};
  Backoff<std::chrono::microseconds> backoff_{std::chrono::microseconds(5), kLongest};
  std::chrono::microseconds pause_ = backoff_.next();
};

}  // namespace troupe
