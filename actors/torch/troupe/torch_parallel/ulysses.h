// Context parallelism by all-to-all (Jacobs et al., DeepSpeed Ulysses, 2023): each rank attends over all
// tokens with some of the heads. Thread and errors: see DeviceMesh.
#pragma once

#include <functional>
#include <vector>

#include "troupe/torch_parallel/collectives.h"

namespace troupe::train {

// Takes and returns [tokens, heads, head_dim]. Keys and values may have fewer heads than the queries.
using Attention =
    std::function<at::Tensor(const at::Tensor& queries, const at::Tensor& keys, const at::Tensor& values)>;

namespace detail {

// The query heads of one rank, and the key heads that they use.
struct HeadRanges {
  HeadRanges(std::int64_t heads, std::int64_t key_heads, std::int64_t ranks, std::int64_t rank)
      : per_key(heads / key_heads) {
    std::vector<std::int64_t> bounds = split_evenly(heads, ranks);
    queries = {bounds[static_cast<std::size_t>(rank)], bounds[static_cast<std::size_t>(rank + 1)]};
    if (queries.size() > 0) keys = {queries.begin / per_key, (queries.end - 1) / per_key + 1};
  }

  std::int64_t total() const { return queries.size() + 2 * keys.size(); }
  // A range that cuts a group of heads needs one key head for each query head.
  at::Tensor align(const at::Tensor& x) const {
    if (keys.size() == 1 || queries.size() == keys.size() * per_key) return x;
    std::vector<std::int64_t> sources;
    for (std::int64_t head = queries.begin; head < queries.end; ++head)
      sources.push_back(head / per_key - keys.begin);
    return x.index_select(1, upload(at::tensor(sources, at::kLong), x.device()));
  }

  std::int64_t per_key;
  Range queries, keys;
};

}  // namespace detail

// The tensors have this rank's local_range() of `tokens` tokens. The number of heads need not be a multiple
// of the number of ranks, and a key head is sent to every rank that needs it.
inline at::Tensor ulysses_attention(const MeshGroup& group, const at::Tensor& queries, const at::Tensor& keys,
                                    const at::Tensor& values, std::int64_t tokens, const Attention& attend) {
  if (queries.dim() != 3 || keys.dim() != 3 || keys.sizes() != values.sizes() ||
      queries.size(1) % keys.size(1) != 0 || queries.size(2) != keys.size(2) ||
      queries.size(0) != local_range(group, tokens).size())
    detail::reject(c10::str("ulysses_attention() requires [", local_range(group, tokens).size(),
                            ", heads, head_dim] with a whole number of query heads per key head, got ",
                            queries.sizes(), ", ", keys.sizes(), " and ", values.sizes()));
  if (group.size() == 1) return attend(queries, keys, values);
  std::int64_t head_dim = queries.size(2);
  std::vector<std::int64_t> token_bounds = split_evenly(tokens, group.size());
  detail::HeadRanges own(queries.size(1), keys.size(1), group.size(), group.rank());
  detail::TensorList parts;
  std::vector<std::int64_t> query_heads, inputs_sent, inputs_received, outputs_sent, outputs_received;
  for (std::int64_t rank = 0; rank < group.size(); ++rank) {
    detail::HeadRanges theirs(queries.size(1), keys.size(1), group.size(), rank);
    parts.push_back(at::cat({queries.slice(1, theirs.queries.begin, theirs.queries.end),
                             keys.slice(1, theirs.keys.begin, theirs.keys.end),
                             values.slice(1, theirs.keys.begin, theirs.keys.end)},
                            1)
                        .flatten(0, 1));
    query_heads.push_back(theirs.queries.size());
    inputs_sent.push_back(parts.back().size(0));
    inputs_received.push_back(detail::part_size(token_bounds, rank) * own.total());
    outputs_sent.push_back(detail::part_size(token_bounds, rank) * own.queries.size());
    outputs_received.push_back(queries.size(0) * theirs.queries.size());
  }
  at::Tensor attended =
      all_to_all(group, at::cat(parts), inputs_sent, inputs_received).view({tokens, own.total(), head_dim});
  if (own.total() > 0) {
    detail::TensorList local =
        attended.split_with_sizes({own.queries.size(), own.keys.size(), own.keys.size()}, 1);
    attended = attend(local[0], own.align(local[1]), own.align(local[2])).to(attended.scalar_type());
  }
  parts = all_to_all(group, attended.flatten(0, 1), outputs_sent, outputs_received)
              .split_with_sizes(outputs_received);
  for (std::size_t rank = 0; rank < parts.size(); ++rank)
    parts[rank] = parts[rank].view({queries.size(0), query_heads[rank], head_dim});
  return at::cat(parts, 1);
}

}  // namespace troupe::train
