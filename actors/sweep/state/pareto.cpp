#include "actors/sweep/state/pareto.h"

#include <algorithm>
#include <functional>

namespace troupe::sweep {
namespace {

bool dominates(const std::vector<double>& a, const std::vector<double>& b) {
  return a != b && std::equal(a.begin(), a.end(), b.begin(), b.end(), std::less_equal<>());
}

}  // namespace

std::vector<ParetoRanks::Rank> ParetoRanks::add(std::uint32_t trial, std::vector<double> losses) {
  std::vector<Rank> changed;
  std::uint32_t rank = 0;
  for (Entry& entry : entries_) {
    if (dominates(entry.losses, losses)) rank = std::min(rank + 1, kWorstRank);
    if (dominates(losses, entry.losses)) changed.push_back({entry.trial, ++entry.rank});
  }
  changed.push_back({trial, rank});
  auto is_after = [](const std::vector<double>& value, const Entry& entry) { return value < entry.losses; };
  auto position = std::upper_bound(entries_.begin(), entries_.end(), losses, is_after);
  entries_.insert(position, {trial, std::move(losses), rank});
  std::erase_if(entries_, [](const Entry& entry) { return entry.rank >= kWorstRank; });
  return changed;
}

std::vector<std::uint32_t> ParetoRanks::front() const {
  std::vector<std::uint32_t> trials;
  for (const Entry& entry : entries_)
    if (entry.rank == 0) trials.push_back(entry.trial);
  return trials;
}

}  // namespace troupe::sweep
