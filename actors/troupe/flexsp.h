// Plans flexible sequence parallelism (Wang et al., FlexSP, 2025): each micro-batch divides the ranks into
// groups whose sizes are powers of two. Long sequences go to large groups, which have the memory for them,
// and short sequences go to small groups, which communicate faster. Link troupe::train.
//
// Plain data and pure functions, which any thread may use. Errors: InvalidArgument if a sequence fits no
// group.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "troupe/detail/library_abi.h"

namespace troupe::train {

// A sequence of s tokens takes (quadratic_ms * s * s + (linear_ms + communication_ms[d]) * s) / d in a group
// of d ranks. A micro-batch takes as long as its slowest group, plus constant_ms.
struct SequenceCostModel {
  double quadratic_ms = 0, linear_ms = 0, constant_ms = 0;
  std::int64_t tokens_per_rank = 0;                       // The memory limit.
  std::map<std::uint32_t, double> communication_ms = {};  // Its keys are the allowed group sizes.
};

struct SequenceGroup {
  std::uint32_t first_rank = 0, ranks = 1;    // The first rank is a multiple of the size.
  std::vector<std::uint32_t> sequences = {};  // Indices of the lengths. There may be none.
  std::int64_t tokens = 0;
  double ms = 0;
};

struct SequencePlan {
  std::vector<std::vector<SequenceGroup>> micro_batches;
  double ms = 0;
};

// `ranks` must be a multiple of the smallest group size.
SequencePlan plan_flexible_groups(const std::vector<std::int64_t>& lengths, std::uint32_t ranks,
                                  const SequenceCostModel& costs);

// The baseline of the paper: one group of all ranks, whose micro-batches are packed to 90% of its memory by
// best fit, longest sequence first.
SequencePlan plan_static_groups(const std::vector<std::int64_t>& lengths, std::uint32_t ranks,
                                const SequenceCostModel& costs);

}  // namespace troupe::train
