// Determines which ranks of the mesh hold the same part of a parameter.
#include <map>

#include "troupe/detail/train_engine.h"

namespace troupe::train::detail {
namespace {

using ColorKey = std::vector<std::uint32_t>;

// Numbers the distinct values of key_of(rank, position) in the order of their first ranks.
template <class KeyOf>
std::vector<std::uint32_t> color_ranks(const ParallelLayout& layout, std::size_t count, KeyOf key_of) {
  auto ranks = static_cast<std::uint32_t>(count);
  std::map<ColorKey, std::uint32_t> known;
  std::vector<std::uint32_t> colors;
  for (std::uint32_t rank = 0; rank < ranks; ++rank)
    colors.push_back(
        known.emplace(key_of(rank, position_of(layout, ranks, rank)), known.size()).first->second);
  return colors;
}

// Returns the position of each rank among those of its color.
std::vector<std::uint32_t> positions_in(const std::vector<std::uint32_t>& colors) {
  std::vector<std::uint32_t> counts(colors.size());
  std::vector<std::uint32_t> positions;
  positions.reserve(colors.size());
  for (std::uint32_t color : colors) positions.push_back(counts[color]++);
  return positions;
}

}  // namespace

SharingGroups sharing_groups(const ParallelLayout& layout, const std::vector<std::uint32_t>& zero_groups,
                             const SharingKind& kind) {
  auto part = [&](const MeshPosition& at) { return kind.is_expert ? at.expert : 0; };
  SharingGroups groups;
  groups.shards = color_ranks(layout, zero_groups.size(), [&](std::uint32_t rank, const MeshPosition& at) {
    return ColorKey{at.pipeline, at.tensor, part(at), zero_groups[rank]};
  });
  std::vector<std::uint32_t> shards = positions_in(groups.shards);
  groups.replicas = color_ranks(layout, zero_groups.size(), [&](std::uint32_t rank, const MeshPosition& at) {
    bool is_tied = !kind.pipeline_ranks.empty();
    if (is_tied && !kind.pipeline_ranks.contains(at.pipeline)) return ColorKey{rank};
    return ColorKey{is_tied ? 0 : at.pipeline, kind.is_split ? at.tensor : 0, part(at), shards[rank]};
  });
  return groups;
}

std::vector<std::uint32_t> shards_of_ranks(const ParallelLayout& layout,
                                           const std::vector<std::uint32_t>& zero_groups) {
  std::vector<std::uint32_t> shards = positions_in(sharing_groups(layout, zero_groups, {}).shards);
  return color_ranks(layout, zero_groups.size(), [&](std::uint32_t rank, const MeshPosition& at) {
    return ColorKey{at.pipeline, at.tensor, at.expert, shards[rank]};
  });
}

}  // namespace troupe::train::detail
