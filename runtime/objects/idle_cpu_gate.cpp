#include "runtime/objects/idle_cpu_gate.h"

#include <cstdlib>
#include <fstream>
#include <string>
#include <utility>

#include "core/base/clock.h"
#include "core/os/thread_separation.h"

namespace troupe {

namespace {

// Returns the number of context switches on all CPUs since boot.
std::int64_t all_switches() {
  std::ifstream in("/proc/stat");
  for (std::string line; std::getline(in, line);)
    if (line.starts_with("ctxt ")) return std::strtoll(line.c_str() + 5, nullptr, 10);
  return 0;
}

}  // namespace

bool IdleCpuGate::now() {
  constexpr std::int64_t kSpan = 5'000'000;  // In ns. The caller's own switches would distort a shorter span.
  if (std::int64_t time = steady_ns(); time - sampled_at_ >= kSpan) {
    std::int64_t before = std::exchange(switches_, all_switches());
    rate_ = 1e9 * static_cast<double>(switches_ - before) / static_cast<double>(time - sampled_at_);
    sampled_at_ = time;
  }
  return is_idle_cpu(spare_cpus(), rate_);
}

}  // namespace troupe
