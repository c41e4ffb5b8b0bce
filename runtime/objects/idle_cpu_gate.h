// Whether work that nobody waits for may take a CPU now. Whatever its priority, it takes one that the kernel
// would else give to a thread that is woken: a caller and its actor then share another, and a call takes
// eight times as long. Threads that only compute lose nothing.
//
// Owner and thread: who asks, again and again.
#pragma once

#include <cstdint>

namespace troupe {

// Pure. `spare`: CPUs less runnable threads, the one that asks among them.
constexpr bool is_idle_cpu(int spare, double switches_a_second) {
  constexpr double kTakingTurns = 20'000;  // two that wake each other on one CPU count as one thread
  return spare > 0 || (spare == 0 && switches_a_second < kTakingTurns);
}

class IdleCpuGate {
 public:
  bool now();

 private:
  std::int64_t looked_ = 0, switches_ = 0;
  double rate_ = 0;
};

}  // namespace troupe
