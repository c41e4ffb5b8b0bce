// Chooses the rank whose state all ranks resume from when they form a new group. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace troupe::train {

struct Vote {
  std::uint64_t step = 0;
  std::uint64_t digest = 0;  // The digest of its parameters.
  bool is_complete = true;   // Whether it has all the state that a step needs.
};

// Returns a rank with the most common digest among the complete states at the highest step, or the first such
// state at step 0. Returns nothing if digests are tied or no state is complete.
std::optional<std::uint32_t> choose(const std::vector<Vote>& votes);

}  // namespace troupe::train
