// Mixtures of experts with top-k routing. No token is dropped, because the ranks first exchange their counts.
// Place the experts with DeviceMesh::assign_expert(). Thread and errors: see DeviceMesh.
#pragma once

#include <functional>
#include <vector>

#include "troupe/torch_parallel/collectives.h"

namespace troupe::train {
namespace detail {

// Unlike bincount(), it does not wait for a GPU to find the size of its result.
inline at::Tensor count_each(const at::Tensor& indices, std::int64_t size) {
  return at::zeros({size}, indices.options()).scatter_add_(0, indices, at::ones_like(indices));
}

}  // namespace detail

struct Routing {
  at::Tensor probabilities;     // [tokens, experts] in f32.
  at::Tensor choices, weights;  // [tokens, k]. The weights of a token add up to 1.
};

inline Routing route_top_k(const at::Tensor& logits, std::int64_t k) {
  at::Tensor probabilities = at::softmax(logits, 1, at::kFloat);
  auto [weights, choices] = probabilities.topk(k, 1);
  return {probabilities, choices, weights / weights.sum(at::IntArrayRef{1}, true)};
}

// Computes the expert with this index among all experts of the layer. There may be no rows.
using Expert = std::function<at::Tensor(std::int64_t index, const at::Tensor& rows)>;

// Sends each row of `x`, [tokens, features], to its experts, and returns the weighted sums of their results.
// An expert without tokens also runs, so that all experts have a gradient in every step. The host reads
// from the device once, because NCCL and the products need the numbers of rows.
inline at::Tensor apply_experts(const MeshGroup& group, const at::Tensor& x, const Routing& routing,
                                const Expert& expert) {
  std::int64_t experts = routing.probabilities.size(1);
  if (experts % group.size() != 0)
    detail::reject(c10::str("the number of experts must be a multiple of the ", group.size(),
                            " expert ranks, got ", experts));
  std::int64_t k = routing.choices.size(1);
  std::int64_t per_rank = experts / group.size();
  auto to_vector = [](const at::Tensor& counts) {
    at::Tensor dense = counts.contiguous();
    return std::vector(dense.data_ptr<std::int64_t>(), dense.data_ptr<std::int64_t>() + dense.numel());
  };
  // Both have the shape [ranks, experts of a rank].
  at::Tensor sent = detail::count_each(routing.choices.flatten(), experts).view({group.size(), per_rank});
  std::vector<std::int64_t> one_each(static_cast<std::size_t>(group.size()), 1);
  at::Tensor counts = at::stack({sent, all_to_all(group, sent, one_each, one_each)});
  // What does not depend on the counts is queued before the host waits.
  at::Tensor order = routing.choices.flatten().argsort(true, 0, false);
  at::Tensor inverse_order = order.argsort();
  at::Tensor sorted = x.index_select(0, at::floor_divide(order, k));
  counts = counts.cpu();
  group.channel().confirm();
  at::Tensor received = counts[1];
  std::vector<std::int64_t> sent_rows = to_vector(counts[0].sum(1));
  std::vector<std::int64_t> received_rows = to_vector(received.sum(1));

  detail::TensorList parts =
      all_to_all(group, sorted, sent_rows, received_rows).split_with_sizes(to_vector(received));
  for (std::int64_t local = 0; local < per_rank; ++local) {
    auto part_from = [&](std::int64_t rank) -> at::Tensor& {
      return parts[static_cast<std::size_t>(rank * per_rank + local)];
    };
    detail::TensorList rows;
    for (std::int64_t rank = 0; rank < group.size(); ++rank) rows.push_back(part_from(rank));
    rows = expert(group.rank() * per_rank + local, rows.size() == 1 ? rows.front() : at::cat(rows))
               .split_with_sizes(to_vector(received.select(1, local)));
    for (std::int64_t rank = 0; rank < group.size(); ++rank)
      part_from(rank) = rows[static_cast<std::size_t>(rank)];
  }
  at::Tensor results =
      all_to_all(group, at::cat(parts), received_rows, sent_rows).index_select(0, inverse_order);
  return (results.view({x.size(0), k, results.size(1)}) * routing.weights.unsqueeze(2))
      .sum(1)
      .to(x.scalar_type());
}

// Returns this rank's part of the weighted sum of the sequences' load balancing losses. That of a sequence is
// the number of experts times the sum, over the experts, of the share of tokens that chose the expert times
// its mean probability (Fedus et al., 2022). It is k for even routing. As a function of single sequences, it
// does not depend on how a batch is divided.
//
// `sequences` has the index of each local token's sequence, `weights` has a number for each sequence, and
// `context` is the group among which the tokens of these sequences are divided.
inline at::Tensor balancing_loss(const MeshGroup& context, const Routing& routing,
                                 const at::Tensor& sequences, const at::Tensor& weights) {
  std::int64_t experts = routing.probabilities.size(1);
  at::Tensor pairs = (sequences.unsqueeze(1) * experts + routing.choices).flatten();
  at::Tensor counts = all_reduce(context, detail::count_each(pairs, weights.size(0) * experts))
                          .view({-1, experts})
                          .to(at::kFloat);
  at::Tensor lengths = counts.sum(at::IntArrayRef{1}, true).div_(routing.choices.size(1)).clamp_min_(1);
  at::Tensor factors = counts * weights.unsqueeze(1) * experts / lengths.square();
  return (factors.index_select(0, sequences) * routing.probabilities).sum();
}

}  // namespace troupe::train
