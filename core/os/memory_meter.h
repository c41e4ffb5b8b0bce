// Measures the memory of a group of processes, and counts pages that forked processes share only once.
//
// Only one thread at a time may use a meter. Processes that have exited count as 0.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

namespace troupe {

class MemoryMeter {
 public:
  // Returns resident bytes, without files and shared memory. The first process identifies the group.
  //
  // An exact measurement walks all page tables, so a meter spends at most 5% of its time on them. In between,
  // it returns the last measurement or the size of the largest process. If the sizes of the processes add up
  // to at most `limit`, it returns that sum, which is an upper bound.
  std::uint64_t measure(const std::vector<pid_t>& processes, std::uint64_t limit = 0);

 private:
  struct Measurement {
    std::uint64_t bytes = 0;
    std::chrono::steady_clock::time_point expires;
  };
  std::map<pid_t, Measurement> measurements_;
};

}  // namespace troupe
