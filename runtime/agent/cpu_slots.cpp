#include "runtime/agent/cpu_slots.h"

#include <algorithm>
#include <numeric>

namespace troupe {

std::vector<int> CpuSlots::take(std::size_t count, const std::vector<int>& near) {
  count = std::min(count, cpus_.size());
  if (count == 0) return {};
  std::size_t best = 0;
  int min = -1;
  for (std::size_t first = 0; first + count <= cpus_.size(); ++first) {
    auto from = uses_.begin() + static_cast<std::ptrdiff_t>(first);
    int used = std::accumulate(from, from + static_cast<std::ptrdiff_t>(count), 0);
    used *= static_cast<int>(count) + 1;
    for (std::size_t i = first; i < first + count; ++i)
      used += std::ranges::binary_search(near, cpus_[i]) ? 0 : 1;
    if (min >= 0 && used >= min) continue;
    min = used;
    best = first;
  }
  std::vector<int> out;
  for (std::size_t i = best; i < best + count; ++i) {
    ++uses_[i];
    out.push_back(cpus_[i]);
  }
  return out;
}

void CpuSlots::give_back(const std::vector<int>& cpus) {
  for (int cpu : cpus) {
    auto at = std::find(cpus_.begin(), cpus_.end(), cpu);
    if (at != cpus_.end()) --uses_[static_cast<std::size_t>(at - cpus_.begin())];
  }
}

}  // namespace troupe
