// The pauses of a loop that polls a GPU. They start at 5 microseconds and grow to 0.5 ms. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <thread>

namespace troupe {

class PollingBackoff {
 public:
  void pause() {
    std::this_thread::sleep_for(pause_);
    pause_ = std::min(2 * pause_, kLongest);
  }
  bool is_at_maximum() const { return pause_ == kLongest; }

 private:
  static constexpr std::chrono::microseconds kLongest{500};
  std::chrono::microseconds pause_{5};
};

}  // namespace troupe
