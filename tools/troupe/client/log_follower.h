// For commands that follow a log of which the head gives the end only: what has come since they last looked.
//
// Plain values; one thread at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

namespace troupe::tools {

inline constexpr std::uint32_t kAllLines = 1'000'000;  // of a log that is kept

class LogFollower {
 public:
  explicit LogFollower(std::size_t lines) : lines_(lines) {}  // of what was there at first
  std::string of(std::string now);

 private:
  std::size_t lines_;
  bool is_first_ = true;
  std::string last_;
};

// Between two looks: long compared to what a look takes.
class Pause {
 public:
  Pause() : began_(std::chrono::steady_clock::now()) {}
  void wait() const;

 private:
  std::chrono::steady_clock::time_point began_;
};

}  // namespace troupe::tools
