// Applies AdamW or SGD to a rank's shards, with the results of torch.optim. With libtorch 2.4 or later, it
// uses libtorch's fused kernels.
//
// Owner: the engine. Thread: the rank's.
#pragma once

#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "troupe/torch_engine/model_state.h"

namespace troupe::train::detail {

class ShardOptimizer {
 public:
  ShardOptimizer(ModelState& state, const Settings& settings) : state_(state), settings_(settings) {
    std::vector<std::vector<std::string>> names;
    for (std::size_t i = 0; i < state.trainable_count; ++i) names.push_back(state.weights[i].names);
    options_ = options_of_parameters(settings, names);
  }

  // Returns the sum of squares of this rank's part of the gradients. A shard's replicas divide the work.
  at::Tensor partial_squared_norm() const {
    constexpr std::int64_t kRow = 2048;  // Short f32 sums lose no precision.
    at::Tensor sum = at::zeros({}, at::TensorOptions(at::kDouble).device(state_.device));
    for (const Bucket& bucket : state_.buckets) {
      if (!bucket.is_trainable) continue;
      std::int64_t begin = bucket.shard_size * bucket.sharing->replica / bucket.sharing->replicas;
      std::int64_t end = bucket.shard_size * (bucket.sharing->replica + 1) / bucket.sharing->replicas;
      while (begin < end) {
        std::int64_t row = std::min(kRow, end - begin);
        std::int64_t count = std::min(end - begin, piece_size(bucket)) / row * row;
        at::Tensor rows = bucket.gradient.narrow(0, begin, count).to(bucket.master_type).view({-1, row});
        sum +=
            at::linalg_vector_norm(rows, 2, at::IntArrayRef{1}).to(state_.device, at::kDouble).square().sum();
        begin += count;
      }
    }
    return sum;
  }

  // Multiplies the gradients by `factor`. As in PyTorch, a weight that no rank has `used` stays untouched.
  void step(double lr, double factor, const std::vector<bool>& used) {
    auto* counts = state_.step_counts.data_ptr<std::int64_t>();
    for (std::size_t i = 0; i < state_.trainable_count; ++i) counts[i] += used[i] ? 1 : 0;
    for (const Bucket& bucket : state_.buckets) {
      if (!bucket.is_trainable) continue;
      // Neighbors with equal options are updated together, including the zeros between them.
      Run run;
      for (std::size_t index : bucket.weights) {
        Overlap overlap = bucket.overlap(state_.weights[index]);
        if (overlap.count == 0) continue;
        if (!used[index] || run.begin == run.end || run.options != options_[index] ||
            run.step != counts[index]) {
          apply(bucket, run, lr, factor);
          run = {overlap.in_shard, overlap.in_shard, options_[index], counts[index]};
        }
        if (used[index]) run.end = overlap.in_shard + overlap.count;
      }
      apply(bucket, run, lr, factor);
    }
  }

 private:
  struct Run {
    std::int64_t begin = 0, end = 0;
    ParameterOptions options = {};
    std::int64_t step = 0;
  };
  struct Piece {
    at::Tensor values, gradient, first, second;
  };

  // Temporaries have this size. On a CPU, they fit into the cache.
  static std::int64_t piece_size(const Bucket& bucket) {
    return std::int64_t{1} << (bucket.options.device().is_cpu() ? 17 : 24);
  }

  void apply(const Bucket& bucket, const Run& run, double lr, double factor) const {
    for (std::int64_t begin = run.begin; begin < run.end; begin += piece_size(bucket)) {
      std::int64_t count = std::min(piece_size(bucket), run.end - begin);
      auto part = [&](const at::Tensor& shard) {
        return shard.defined() ? shard.narrow(0, begin, count) : at::Tensor();
      };
      Piece piece{part(bucket.master), part(bucket.gradient).to(bucket.master_type),
                  part(bucket.first_moment), part(bucket.second_moment)};
      if (factor != 1) piece.gradient.mul_(factor);
      if (settings_.has_second)
        adamw(piece, lr * run.options.lr_scale, run.options.weight_decay, static_cast<double>(run.step));
      else
        sgd(piece, lr * run.options.lr_scale, run.options.weight_decay);
      if (!bucket.master.is_same(bucket.shard)) part(bucket.shard).copy_(piece.values);
    }
  }

  // Loshchilov and Hutter, 2019.
  void adamw(const Piece& piece, double lr, double decay, double step) const {
#if TROUPE_TORCH_AT_LEAST_2_4
    at::_fused_adamw_({piece.values}, {piece.gradient}, {piece.first}, {piece.second}, {},
                      {at::full({}, step, piece.values.options().dtype(at::kFloat))}, lr, settings_.beta1,
                      settings_.beta2, decay, settings_.epsilon, false, false);
#else
    piece.values.mul_(1 - lr * decay);
    piece.first.mul_(settings_.beta1).add_(piece.gradient, 1 - settings_.beta1);
    piece.second.mul_(settings_.beta2).addcmul_(piece.gradient, piece.gradient, 1 - settings_.beta2);
    at::Tensor denominator =
        piece.second.sqrt().div_(std::sqrt(1 - std::pow(settings_.beta2, step))).add_(settings_.epsilon);
    piece.values.addcdiv_(piece.first, denominator, -lr / (1 - std::pow(settings_.beta1, step)));
#endif
  }

  void sgd(const Piece& piece, double lr, double decay) const {
#if TROUPE_TORCH_AT_LEAST_2_4
    at::_fused_sgd_({piece.values}, {piece.gradient},
                    piece.first.defined() ? TensorList{piece.first} : TensorList(), decay, settings_.momentum,
                    lr, 0, false, false, false);
#else
    at::Tensor change = piece.gradient.add_(piece.values, decay);
    if (piece.first.defined()) change = piece.first.mul_(settings_.momentum).add_(change);
    piece.values.add_(change, -lr);
#endif
  }

  ModelState& state_;
  Settings settings_;
  std::vector<ParameterOptions> options_;
};

}  // namespace troupe::train::detail
