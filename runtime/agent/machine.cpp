#include "runtime/agent/machine.h"

#include <sched.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <sstream>
#include <thread>

#include "core/os/cgroup_limits.h"
#include "core/os/memory_use.h"
#include "runtime/agent/visible_gpus.h"

namespace troupe {
namespace {

std::optional<std::vector<std::string>> entries(const char* visible) {
  if (visible == nullptr) return {};
  std::vector<std::string> out;
  std::istringstream in(visible);
  for (std::string entry; std::getline(in, entry, ',');) {
    std::erase(entry, ' ');
    if (entry.empty()) break;
    out.push_back(entry);
  }
  return out;
}

// A quota of 2.5 CPUs is worth two: actors that share the third would be slower than they asked to be.
double cpus() {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  double count = std::max(1u, std::thread::hardware_concurrency());
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) count = CPU_COUNT(&allowed);
  if (auto quota = ControlGroups().cpus()) count = std::min(count, std::max(1.0, std::floor(*quota)));
  return count;
}

}  // namespace

Resources detect_resources() {
  Resources out;
  (void)out.set("cpu", cpus());
  (void)out.set("memory", static_cast<double>(machine_memory().total));
  (void)out.set("gpu",
                static_cast<double>(visible_gpus(entries(std::getenv("CUDA_VISIBLE_DEVICES"))).size()));
  return out;
}

std::string devices_of(const std::vector<unsigned>& slots, const char* visible) {
  // Else as they were given: --gpus may say that there are more than were found.
  auto names =
      has_mig() ? visible_gpus(entries(visible)) : entries(visible).value_or(std::vector<std::string>());
  std::string out;
  for (unsigned slot : slots) {
    if (!out.empty()) out += ',';
    out += slot < names.size() ? names[slot] : std::to_string(slot);
  }
  return out;
}

}  // namespace troupe
