// Chooses the CPUs and GPUs of each rank where the settings leave them open. Pure.
#pragma once

#include <vector>

#include "troupe/finetune.h"

namespace troupe::finetune {

struct NodeCapacity {
  double cpus = 0, free_cpus = 0, gpus = 0;
};

// Returns `wanted` with both `cpus` and `gpus` set. The ranks leave CPUs for up to `max_ranks` elastic ranks.
ParallelConfig choose_rank_resources(ParallelConfig wanted, const std::vector<NodeCapacity>& nodes);

}  // namespace troupe::finetune
