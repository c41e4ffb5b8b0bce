// Searches the ways to divide a training among a number of ranks. Pure.
#pragma once

#include <string>
#include <vector>

#include "actors/finetune/planner/estimate.h"

namespace troupe::finetune {

struct Candidate {
  Strategy strategy;
  std::optional<Estimate> estimate = {};  // It is empty if the layout is impossible.
  std::string problem = {};               // It is empty if the layout fits.
};

// Checks and estimates one strategy.
Candidate assess(const Workload& workload, const Strategy& strategy, const Hardware& hardware);

// Returns a candidate for each size of the mesh and each ZeRO stage, with its best schedule, micro-batch size
// and recomputation. Those that fit come first, fastest first. They are followed by those that lack memory,
// smallest first, and then by the impossible ones.
std::vector<Candidate> search_layouts(const Workload& workload, std::uint32_t ranks,
                                      const Hardware& hardware);

// Returns, for example, "data 2, tensor 4, zero 1, gradient_accumulation 8".
std::string describe_strategy(const Strategy& strategy);

}  // namespace troupe::finetune
