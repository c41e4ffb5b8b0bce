// The methods of Echo, which troupe-bench and troupe-bench-counter both host.
#include <unistd.h>

#include <chrono>

#include "tools/bench/actors.h"

namespace troupe::bench {

void Echo::spin(double seconds) {
  auto end = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
  while (std::chrono::steady_clock::now() < end) {
  }
}

int Echo::pid() const { return ::getpid(); }

}  // namespace troupe::bench
