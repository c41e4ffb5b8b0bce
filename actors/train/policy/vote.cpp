#include "actors/train/policy/vote.h"

#include <algorithm>

namespace troupe::train {

std::optional<std::uint32_t> choose(const std::vector<Vote>& votes) {
  std::optional<std::uint64_t> furthest;
  for (const Vote& vote : votes)
    if (vote.is_complete) furthest = std::max(furthest.value_or(0), vote.step);
  if (!furthest) return std::nullopt;
  auto counts = [&](const Vote& one) { return one.is_complete && one.step == *furthest; };
  auto agreeing = [&](const Vote& one) {
    return std::count_if(votes.begin(), votes.end(),
                         [&](const Vote& other) { return counts(other) && other.digest == one.digest; });
  };
  const Vote* best = nullptr;
  for (const Vote& one : votes)
    if (counts(one) && (best == nullptr || agreeing(one) > agreeing(*best))) best = &one;
  if (best == nullptr) return std::nullopt;
  if (*furthest == 0)
    return static_cast<std::uint32_t>(std::find_if(votes.begin(), votes.end(), counts) - votes.begin());
  for (const Vote& one : votes)
    if (counts(one) && one.digest != best->digest && agreeing(one) == agreeing(*best)) return std::nullopt;
  return static_cast<std::uint32_t>(best - votes.data());
}

}  // namespace troupe::train
