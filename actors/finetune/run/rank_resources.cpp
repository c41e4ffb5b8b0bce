#include "actors/finetune/run/rank_resources.h"

#include <algorithm>
#include <cmath>

namespace troupe::finetune {

ParallelConfig choose_rank_resources(ParallelConfig wanted, const std::vector<NodeCapacity>& nodes) {
  constexpr double kMaxCpusBesideGpu = 4;
  bool has_gpus = std::ranges::any_of(nodes, [](const NodeCapacity& node) { return node.gpus > 0; });
  double gpus = wanted.gpus.value_or(has_gpus ? 1 : 0);
  wanted.gpus = gpus;
  if (wanted.cpus) return wanted;
  auto fits = [&](double cpus, double NodeCapacity::* available, std::uint32_t needed) {
    double ranks = 0;
    double group = wanted.layout.tensor;  // These ranks must share a node.
    for (const NodeCapacity& node : nodes)
      ranks += group * std::floor((gpus > 0 ? std::min(node.*available / cpus, node.gpus / gpus)
                                            : node.*available / cpus) /
                                  group);
    return ranks >= needed;
  };
  double cpus = 1;
  while ((gpus == 0 || cpus < kMaxCpusBesideGpu) &&
         fits(cpus + 1, &NodeCapacity::free_cpus, std::max(wanted.ranks, wanted.max_ranks)))
    ++cpus;
  // Ranks share a CPU only if they could never have one each.
  for (double share : {1.0, 0.5, 0.25, 0.125, 0.0625}) {
    if (!fits(share, &NodeCapacity::cpus, wanted.ranks)) continue;
    if (share < 1) cpus = share;
    break;
  }
  wanted.cpus = cpus;
  return wanted;
}

}  // namespace troupe::finetune
