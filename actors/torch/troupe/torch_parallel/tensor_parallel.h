// Tensor parallelism for linear layers, embeddings and the loss (Shoeybi et al., 2019), optionally with
// sequence parallelism between them (Korthikanti et al., 2022).
//
// The trainer sums the gradients of all parameters that are not sharded, such as those of norms, over the
// tensor ranks. Thread and errors: see DeviceMesh.
#pragma once

#include <torch/nn/modules/linear.h>

#include "troupe/torch_parallel/collectives.h"

namespace troupe::train {
namespace detail {

// A token outside of the vocabulary counts for the first or the last rank, whose lookup then rejects it.
inline at::Tensor is_foreign_token(const at::Tensor& tokens, const Range& own, std::int64_t vocab_size) {
  at::Tensor nearest = tokens.clamp(0, vocab_size - 1);
  return nearest.lt(own.begin).logical_or(nearest.ge(own.end));
}

}  // namespace detail

// With `sequence_sharded`, each tensor rank has its local_range() of the rows. all_gather() makes them whole.
enum class Activations : std::uint8_t { replicated, sequence_sharded };

inline at::Tensor sum_partial_results(const MeshGroup& group, const at::Tensor& partial, Activations result) {
  return result == Activations::replicated ? all_reduce(group, partial) : reduce_scatter(group, partial);
}

// Makes a layer column-parallel. Its forward() then takes the whole input and returns this rank's features.
inline void shard_columns(DeviceMesh& mesh, const torch::nn::Linear& layer, std::int64_t unit = 1) {
  mesh.shard(layer->weight, 0, unit);
  if (layer->bias.defined()) mesh.shard(layer->bias, 0, unit);
}

// Makes a layer row-parallel. Call it through row_parallel_linear(), with this rank's features as the input.
inline void shard_rows(DeviceMesh& mesh, const torch::nn::Linear& layer, std::int64_t unit = 1) {
  mesh.shard(layer->weight, 1, unit);
}

inline at::Tensor row_parallel_linear(const MeshGroup& group, const torch::nn::Linear& layer,
                                      const at::Tensor& x, Activations result = Activations::replicated) {
  at::Tensor y = sum_partial_results(group, at::linear(x, layer->weight), result);
  return layer->bias.defined() ? y + layer->bias.to(y.scalar_type()) : y;
}

// Looks up tokens in an embedding whose dimension 0 is sharded. The token `padding` gets no gradient.
inline at::Tensor vocab_parallel_embedding(const MeshGroup& group, const at::Tensor& weight,
                                           const at::Tensor& tokens, std::int64_t vocab_size,
                                           Activations result = Activations::replicated,
                                           std::int64_t padding = -1) {
  if (group.size() == 1) return at::embedding(weight, tokens, padding);
  Range own = local_range(group, vocab_size);
  at::Tensor is_foreign = detail::is_foreign_token(tokens, own, vocab_size);
  at::Tensor rows = at::embedding(weight, (tokens - own.begin).masked_fill(is_foreign, 0),
                                  padding >= own.begin && padding < own.end ? padding - own.begin : -1);
  return sum_partial_results(group, rows.masked_fill(is_foreign.unsqueeze(-1), 0), result);
}

// Returns the logarithm of the sum of exp() over the ranks.
inline at::Tensor logsumexp_over_ranks(const MeshGroup& group, const at::Tensor& x) {
  return all_gather(group, x.unsqueeze(0), group.size()).logsumexp(0);
}

// Takes this rank's columns of the logits, [tokens, local vocabulary], and returns the sum of the cross
// entropies on all ranks. Negative targets are ignored.
inline at::Tensor vocab_parallel_cross_entropy(const MeshGroup& group, const at::Tensor& logits,
                                               const at::Tensor& targets, std::int64_t vocab_size) {
  Range own = local_range(group, vocab_size);
  at::Tensor scores = logits.scalar_type() == at::kDouble ? logits : logits.to(at::kFloat);
  at::Tensor is_foreign = detail::is_foreign_token(targets, own, vocab_size).logical_or(targets.lt(0));
  at::Tensor picked =
      scores.gather(1, (targets - own.begin).masked_fill(is_foreign, 0).unsqueeze(1)).squeeze(1);
  at::Tensor normalizer = logsumexp_over_ranks(group, scores.logsumexp(1));
  return (normalizer - all_reduce(group, picked.masked_fill(is_foreign, 0)))
      .masked_fill(targets.lt(0), 0)
      .sum();
}

}  // namespace troupe::train
