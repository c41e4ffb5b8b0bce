#include "gcs/placement/gpu_links.h"

#include <algorithm>
#include <utility>

namespace troupe::gcs {

GpuLinks::GpuLinks(std::vector<std::uint8_t> distances, std::size_t gpus) {
  if (gpus > kMaxGpus || distances.size() != gpus * gpus) return;
  distances_ = std::move(distances);
  gpus_ = gpus;
}

int GpuLinks::distance_to(std::uint16_t gpu, const GpuSlots& others) const {
  int sum = 0;
  for (std::uint16_t other : others) sum += distances_[gpu * gpus_ + other];
  return sum;
}

int GpuLinks::distance_within(const GpuSlots& gpus) const {
  int sum = 0;
  for (std::uint16_t gpu : gpus) sum += distance_to(gpu, gpus);
  return sum;
}

// Grows a set from each GPU by always adding the closest one.
GpuSlots GpuLinks::choose(const GpuSlots& free, std::size_t count) const {
  GpuSlots best;
  std::pair<int, int> lowest_cost;
  for (std::uint16_t seed : free) {
    GpuSlots chosen = {seed};
    GpuSlots rest = free;
    std::erase(rest, seed);
    while (chosen.size() < count) {
      auto closest = std::min_element(rest.begin(), rest.end(), [&](std::uint16_t a, std::uint16_t b) {
        return distance_to(a, chosen) < distance_to(b, chosen);
      });
      chosen.push_back(*closest);
      rest.erase(closest);
    }
    std::pair cost(distance_within(chosen), distance_within(rest));
    if (!best.empty() && cost >= lowest_cost) continue;
    best = std::move(chosen);
    lowest_cost = cost;
  }
  return best;
}

}  // namespace troupe::gcs
