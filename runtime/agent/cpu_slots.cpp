#include "runtime/agent/cpu_slots.h"

#include <algorithm>
#include <numeric>
#include <span>
#include <utility>

namespace troupe {

std::vector<int> CpuSlots::take(std::size_t count, const std::vector<int>& near, std::int64_t share) {
  count = std::min(count, cpus_.size());
  if (count == 0) return {};
  // Lower is better. Of the CPUs that have room, the fullest is best, which matters only for a fraction.
  auto cost = [&](std::span<const std::size_t> slots) {
    std::int64_t use = 0;
    std::size_t distant = 0;
    for (std::size_t slot : slots) {
      use += uses_[slot] + share <= Resources::kOne ? -uses_[slot] : uses_[slot];
      distant += std::ranges::binary_search(near, cpus_[slot]) ? 0 : 1;
    }
    return std::pair(use, distant);
  };
  std::vector<std::size_t> all(cpus_.size());
  std::iota(all.begin(), all.end(), 0);
  std::span<const std::size_t> best = std::span(all).first(count);
  for (std::size_t first = 1; first + count <= all.size(); ++first) {
    if (auto window = std::span(all).subspan(first, count); cost(window) < cost(best)) best = window;
  }
  std::vector<std::size_t> ranked = all;
  std::ranges::stable_sort(ranked, {}, [&](const std::size_t& slot) { return cost({&slot, 1}); });
  if (auto scattered = std::span(ranked).first(count); cost(scattered).first < cost(best).first)
    best = scattered;
  std::vector<int> out;
  for (std::size_t slot : best) out.push_back(cpus_[slot]);
  std::ranges::sort(out);
  adopt(out, share);
  return out;
}

void CpuSlots::adopt(const std::vector<int>& cpus, std::int64_t share) {
  for (int cpu : cpus) {
    auto at = std::find(cpus_.begin(), cpus_.end(), cpu);
    if (at != cpus_.end()) uses_[static_cast<std::size_t>(at - cpus_.begin())] += share;
  }
}

}  // namespace troupe
