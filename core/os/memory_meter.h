// Measures the memory of a group of processes, and counts pages that forked processes share only once.
//
// Only one thread at a time may use a meter. Processes that have exited count as 0.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <vector>

namespace troupe {

class MemoryMeter {
 public:
  // Returns resident bytes, without files and shared memory. The first process identifies the group.
  //
  // An exact measurement walks all page tables and can take seconds, so it runs on a detached thread, for at
  // most 5% of the time. The result is a lower bound that is based on the last finished measurement. If the
  // sizes of the processes add up to at most `limit`, the result is that sum, and no measurement starts.
  std::uint64_t measure(const std::vector<pid_t>& processes, std::uint64_t limit = 0);

 private:
  using Clock = std::chrono::steady_clock;
  struct Measurement {
    std::uint64_t bytes = 0;
    std::uint64_t sum = 0;  // This is the sum of the sizes of the processes at that time.
    Clock::duration duration = {};
  };
  struct Group {
    Measurement last;
    std::future<Measurement> pending;
    Clock::time_point next_start;
    Clock::time_point last_use;
  };
  static std::future<Measurement> start(const std::vector<pid_t>& processes, std::uint64_t sum);

  std::map<pid_t, Group> groups_;
};

}  // namespace troupe
