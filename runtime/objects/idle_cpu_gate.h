// Decides whether background work may use a CPU now. At any priority, such work occupies a CPU that the
// kernel would otherwise give to a woken thread. A caller and its actor then share a CPU, and a call takes
// eight times as long. Threads that only compute are not affected.
//
// Owner and thread: the caller, which polls it.
#pragma once

#include <cstdint>

namespace troupe {

// Pure. `spare` is the number of CPUs minus the runnable threads, including the caller.
constexpr bool is_idle_cpu(int spare, double switches_a_second) {
  constexpr double kTakingTurns = 20'000;  // Two threads that wake each other on one CPU count as one.
  return spare > 0 || (spare == 0 && switches_a_second < kTakingTurns);
}

class IdleCpuGate {
 public:
  bool now();

 private:
  std::int64_t sampled_at_ = 0, switches_ = 0;
  double rate_ = 0;
};

}  // namespace troupe
