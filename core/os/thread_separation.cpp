#include "core/os/thread_separation.h"

#include <fcntl.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/os/affinity.h"
#include "core/os/fd.h"

namespace troupe {

constinit thread_local int waits_on_one_cpu = 0;

int spare_cpus() {
  static const long cpus = ::sysconf(_SC_NPROCESSORS_ONLN);
  char text[128] = "";  // "0.20 0.18 0.12 1/80 11206"
  UniqueFd file(::open("/proc/loadavg", O_RDONLY | O_CLOEXEC));
  long runnable = 1;
  if (file && ::read(file.get(), text, sizeof text - 1) > 0) {
    std::string_view all = text;
    runnable = std::strtol(text + (all.rfind(' ', all.find('/')) + 1), nullptr, 10);
  }
  return static_cast<int>(cpus - runnable);
}

bool move_to_idle_cpu() {
  constexpr std::int64_t kShortest = 500'000, kLongest = 128'000'000;
  constexpr std::int64_t kQuick = 1'000'000;  // Polling does not help with slower waits.
  static thread_local std::int64_t asked = 0, next = 0, pause = 0;
  waits_on_one_cpu = 0;
  std::int64_t now = steady_ns();
  if (now - std::exchange(asked, now) > kQuick || now < next) return false;
  pause = now - next > kLongest / 4 ? kShortest : std::min(2 * pause, kLongest);
  next = now + pause;
  if (spare_cpus() < 0) return false;  // The peer may be runnable behind this thread.
  std::vector<int> all = own_cpus(), others = all;
  std::erase(others, ::sched_getcpu());
  return !others.empty() && run_on_cpus(others) && run_on_cpus(all);
}

}  // namespace troupe
