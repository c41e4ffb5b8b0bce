// Whose state all ranks go on from, when they form anew. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

namespace troupe::train {

struct Vote {
  std::uint64_t step = 0;
  std::uint64_t digest = 0;  // of its parameters
  bool is_whole = true;      // it knows all that a step needs
};

// Of those that are furthest, one of the most that agree; at the beginning the first. None: as many say
// otherwise, and nobody can tell who is right; or nobody is whole.
std::optional<std::uint32_t> choose(const std::vector<Vote>& votes);

}  // namespace troupe::train
