#include "actors/train/policy/shards.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <tuple>

#include "actors/train/checkpoint/chunk.h"
#include "actors/train/policy/vote.h"

namespace troupe::train {
namespace {

using RankList = std::vector<std::uint32_t>;

constexpr auto kChunkElements = static_cast<std::int64_t>(kChunk);

// Keeps the ranks that have the most common checksum, and sets `has_tie` if there is no such checksum.
RankList keep_majority(const std::vector<RankShards>& rank_shards, RankList ranks,
                       std::uint64_t detail::Checksums::* checksum, bool breaks_ties, bool& has_tie) {
  std::vector<Vote> votes;
  for (std::uint32_t rank : ranks)
    votes.push_back({rank_shards[rank].cursor.step, rank_shards[rank].checksums.*checksum});
  auto winner = choose(votes);
  has_tie |= !winner && !ranks.empty();
  if (ranks.empty() || (!winner && !breaks_ties)) return {};
  std::uint64_t expected = votes[winner.value_or(0)].digest;
  std::erase_if(ranks, [&](std::uint32_t rank) { return rank_shards[rank].checksums.*checksum != expected; });
  return ranks;
}

bool covers(const std::vector<RankShards>& rank_shards, const RankList& ranks,
            const std::vector<StateTensor>& tensors) {
  std::vector<Slice> slices;
  for (std::uint32_t rank : ranks)
    slices.insert(slices.end(), rank_shards[rank].slices.begin(), rank_shards[rank].slices.end());
  std::ranges::sort(slices, {}, &Slice::offset);
  std::vector<std::int64_t> covered(tensors.size());
  for (const Slice& slice : slices) {
    std::int64_t& end = covered.at(slice.tensor);
    if (slice.offset <= end) end = std::max(end, slice.offset + slice.count);
  }
  for (std::size_t i = 0; i < tensors.size(); ++i) {
    if (tensors[i].role != TensorRole::constant && covered[i] < detail::element_count(tensors[i].shape))
      return false;
  }
  return true;
}

struct HeldRange {
  std::uint32_t rank = 0;
  std::int64_t begin = 0, end = 0;
};

HeldRange choose_holder(const std::vector<HeldRange>& ranges, std::int64_t element, std::uint32_t receiver) {
  std::vector<HeldRange> holders;
  for (const HeldRange& range : ranges) {
    if (element < range.begin || element >= range.end) continue;
    if (range.rank == receiver) return range;
    holders.push_back(range);
  }
  if (holders.empty())
    throw_failure(
        Error(ErrorKind::unavailable, fmt::format("no rank holds element {} of a state tensor", element)));
  return holders[receiver % holders.size()];
}

}  // namespace

std::int64_t detail::element_count(const std::vector<std::int64_t>& shape) {
  return std::accumulate(shape.begin(), shape.end(), std::int64_t{1}, std::multiplies<>());
}

Sources choose_sources(const std::vector<RankShards>& rank_shards, const std::vector<StateTensor>& tensors,
                       const SourceRule& rule) {
  std::map<std::pair<std::uint32_t, std::uint64_t>, RankList, std::greater<>> by_step;
  for (std::uint32_t rank = 0; rank < rank_shards.size(); ++rank) {
    const Cursor& cursor = rank_shards[rank].cursor;
    if (rank_shards[rank].is_valid && cursor.step >= rule.min_step && cursor.lineage >= rule.min_lineage)
      by_step[{cursor.lineage, cursor.step}].push_back(rank);
  }
  Sources sources;
  for (const auto& [step, candidates] : by_step) {
    std::map<std::pair<std::uint32_t, std::uint32_t>, RankList> by_shard;
    for (std::uint32_t rank : keep_majority(rank_shards, candidates, &detail::Checksums::replicated,
                                            rule.breaks_ties, sources.has_tie))
      by_shard[{rank_shards[rank].shards, rank_shards[rank].shard}].push_back(rank);
    RankList trusted;
    for (const auto& [shard, replicas] : by_shard) {
      RankList agreeing = keep_majority(rank_shards, replicas, &detail::Checksums::sharded, rule.breaks_ties,
                                        sources.has_tie);
      trusted.insert(trusted.end(), agreeing.begin(), agreeing.end());
    }
    if (!covers(rank_shards, trusted, tensors)) continue;
    std::ranges::sort(trusted);
    sources.ranks = std::move(trusted);
    break;
  }
  return sources;
}

std::vector<Transfer> plan_transfers(const std::vector<std::vector<Slice>>& held,
                                     const std::vector<std::vector<Slice>>& wanted) {
  std::map<std::uint32_t, std::vector<HeldRange>> by_tensor;
  for (std::uint32_t rank = 0; rank < held.size(); ++rank) {
    for (const Slice& slice : held[rank])
      by_tensor[slice.tensor].push_back({rank, slice.offset, slice.offset + slice.count});
  }
  std::vector<Transfer> transfers;
  for (std::uint32_t rank = 0; rank < wanted.size(); ++rank) {
    for (const Slice& slice : wanted[rank]) {
      for (std::int64_t begin = slice.offset, end = begin + slice.count; begin < end;) {
        HeldRange source = choose_holder(by_tensor[slice.tensor], begin, rank);
        std::int64_t count = std::min({end - begin, source.end - begin, kChunkElements});
        transfers.push_back({source.rank, rank, {slice.tensor, begin, count}});
        begin += count;
      }
    }
  }
  std::size_t ranks = std::max(held.size(), wanted.size());
  std::ranges::stable_sort(transfers, {}, [&](const Transfer& transfer) {
    return std::tuple((transfer.to + ranks - transfer.from) % ranks, transfer.slice.tensor,
                      transfer.slice.offset);
  });
  return transfers;
}

std::vector<Slice> share_of(const std::vector<Slice>& slices, const std::vector<detail::Copy>& copies) {
  std::vector<Slice> share;
  for (const Slice& slice : slices) {
    auto [index, count] = copies.at(slice.tensor);
    for (std::int64_t done = 0; done < slice.count; done += kChunkElements)
      if ((slice.tensor + done / kChunkElements) % count == index)
        share.push_back({slice.tensor, slice.offset + done, std::min(kChunkElements, slice.count - done)});
  }
  return share;
}

std::vector<std::vector<Slice>> into_messages(const std::vector<StateTensor>& tensors,
                                              const std::vector<Slice>& slices) {
  constexpr std::size_t kMessageBytes = 8 << 20;
  std::vector<std::vector<Slice>> messages;
  std::size_t bytes = kMessageBytes;
  for (const Slice& slice : slices) {
    if (bytes >= kMessageBytes) {
      messages.emplace_back();
      bytes = 0;
    }
    messages.back().push_back(slice);
    bytes += byte_count(tensors, {&slice, 1});
  }
  return messages;
}

std::size_t byte_count(const std::vector<StateTensor>& tensors, std::span<const Slice> slices) {
  std::size_t bytes = 0;
  for (const Slice& slice : slices)
    bytes += static_cast<std::size_t>(slice.count) * size_of(tensors.at(slice.tensor).dtype);
  return bytes;
}

std::vector<std::uint32_t> assign_shard_groups(const std::vector<std::string>& nodes,
                                               std::uint32_t group_size) {
  std::vector<std::uint32_t> groups;
  std::map<std::string, std::uint32_t> group_of_node;
  std::map<std::uint32_t, std::size_t> sizes;
  for (std::uint32_t rank = 0; rank < nodes.size(); ++rank) {
    auto node_group =
        group_of_node.emplace(nodes[rank], static_cast<std::uint32_t>(group_of_node.size())).first;
    groups.push_back(group_size > 0 ? rank / group_size : node_group->second);
    ++sizes[groups.back()];
  }
  bool are_equal =
      std::ranges::all_of(sizes, [&](const auto& group) { return group.second == sizes.begin()->second; });
  return are_equal ? groups : std::vector<std::uint32_t>();
}

}  // namespace troupe::train
