// Finds the new output of a log between two polls, each of which returns only the end of the log.
//
// Plain values; one thread at a time.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

namespace troupe::tools {

inline constexpr std::uint32_t kAllLines = 1'000'000;  // It covers the entire retained log.

class LogFollower {
 public:
  explicit LogFollower(std::size_t lines) : lines_(lines) {}  // Limits the first poll's output.
  std::string of(std::string now);

 private:
  std::size_t lines_;
  bool is_first_ = true;
  std::string last_;
};

// The pause between two polls, which is long compared with the duration of a poll.
class Pause {
 public:
  Pause() : began_(std::chrono::steady_clock::now()) {}
  void wait() const;

 private:
  std::chrono::steady_clock::time_point began_;
};

}  // namespace troupe::tools
