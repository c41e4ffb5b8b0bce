// Lays out the parameters, their gradients and the optimizer state in flat buckets, of which each rank owns
// an equal shard. The module's parameters become views of the buckets.
//
// Thread: the rank's.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "troupe/detail/train_engine.h"
#include "troupe/torch_engine/module_state.h"

namespace troupe::train::detail {

// Every parameter and every shard starts at a multiple of this many elements, as vectorized kernels prefer.
inline constexpr std::int64_t kElementAlignment = 16;

inline std::int64_t round_up(std::int64_t value, std::int64_t multiple) {
  return (value + multiple - 1) / multiple * multiple;
}

struct Weight : NamedTensor {
  explicit Weight(NamedTensor entry)
      : NamedTensor(std::move(entry)), shape(tensors.front().sizes().vec()), count(tensors.front().numel()) {
    is_trainable =
        std::ranges::any_of(tensors, [](const at::Tensor& tensor) { return tensor.requires_grad(); });
  }

  void point_to(const at::Tensor& memory) const {
    for (const at::Tensor& tensor : tensors) tensor.set_data(memory);
  }

  std::vector<std::int64_t> shape;
  std::int64_t count;
  bool is_trainable = false;
  std::size_t bucket = 0;
  std::int64_t offset = 0;  // In the bucket.
  at::Tensor view;          // Of the bucket's `whole`.
  at::Tensor placeholder;   // Replaces the view while a block is not gathered.
};

// The elements of a weight that lie in the rank's shard.
struct Overlap {
  std::int64_t in_weight = 0, in_shard = 0, count = 0;
};

struct Bucket {
  std::vector<std::size_t> weights;
  std::optional<std::size_t> block;  // Set only at stage 3.
  bool is_trainable = false, is_sharded = false;
  at::TensorOptions options;  // Of the values that the module computes with.
  at::ScalarType master_type = at::kFloat, gradient_type = at::kFloat;
  std::int64_t used = 0;  // The elements without the padding at the end.

  // The rest depends on the topology.
  std::int64_t size = 0, shard_begin = 0, shard_size = 0;
  bool gathers_on_demand = false;    // Stage 3: `whole` has memory only while `gathered` is defined.
  bool keeps_whole_gradient = true;  // Stages 0 and 1. Otherwise, `whole_gradient` comes from the pool.
  at::Tensor whole, gathered, whole_gradient;
  // The rank's shard. `master` is `shard` itself if their types are equal.
  at::Tensor shard, master, gradient, first_moment, second_moment;

  bool is_split() const { return shard_size < size; }
  Overlap overlap(const Weight& weight) const {
    std::int64_t begin = std::max(weight.offset, shard_begin);
    std::int64_t end = std::min(weight.offset + weight.count, shard_begin + shard_size);
    return begin < end ? Overlap{begin - weight.offset, begin - shard_begin, end - begin} : Overlap();
  }
  // Views of `whole`, including those that autograd has saved, follow the change.
  void set_memory(void* memory) const {
    whole.storage().set_data_ptr_noswap(at::DataPtr(memory, options.device()));
  }
};

inline at::ScalarType autocast_type(const Settings& settings) {
  if (settings.mixed_precision == MixedPrecision::unchanged) return at::ScalarType::Undefined;
  return settings.mixed_precision == MixedPrecision::bf16 ? at::kBFloat16 : at::kHalf;
}

inline bool is_recurrent(const std::string& name) {
  return std::ranges::any_of(std::array{"weight_ih_l", "weight_hh_l", "weight_hr_l"},
                             [&](const char* part) { return name.find(part) != std::string::npos; });
}

// Assigns the weights to buckets, in the order of their registration.
inline std::vector<Bucket> plan_buckets(std::vector<Weight>& weights, const Settings& settings) {
  std::vector<Bucket> buckets;
  std::map<std::tuple<std::optional<std::size_t>, std::string, at::ScalarType, at::ScalarType, bool>,
           std::size_t>
      open;
  for (std::size_t index = 0; index < weights.size(); ++index) {
    Weight& weight = weights[index];
    const at::Tensor& tensor = weight.tensors.front();
    Bucket bucket;
    if (settings.zero_stage == 3 && tensor.is_floating_point()) bucket.block = weight.block;
    bucket.is_trainable = weight.is_trainable;
    bucket.is_sharded = bucket.block || (settings.zero_stage > 0 && weight.is_trainable);
    at::ScalarType type = tensor.scalar_type();
    bucket.master_type = weight.is_trainable && type != at::kDouble ? at::kFloat : type;
    // Biases and the weights of norms stay in f32. cuDNN requires one type for all weights of an RNN.
    if (settings.mixed_precision != MixedPrecision::unchanged && weight.is_trainable && tensor.dim() >= 2 &&
        !is_recurrent(weight.name()))
      type = autocast_type(settings);
    bucket.options = at::TensorOptions(type).device(tensor.device());
    bucket.gradient_type = settings.pieces > 1 ? bucket.master_type : type;

    std::int64_t padded = round_up(std::max<std::int64_t>(weight.count, 1), kElementAlignment);
    auto [entry, is_new] = open.emplace(
        std::tuple(bucket.block, tensor.device().str(), type, bucket.master_type, weight.is_trainable),
        buckets.size());
    bool is_full = !is_new && !bucket.block &&
                   static_cast<std::uint64_t>(buckets[entry->second].used + padded) * at::elementSize(type) >
                       settings.bucket_bytes;
    if (is_new || is_full) {
      entry->second = buckets.size();
      buckets.push_back(std::move(bucket));
    }
    weight.bucket = entry->second;
    weight.offset = buckets[weight.bucket].used;
    buckets[weight.bucket].used += padded;
    buckets[weight.bucket].weights.push_back(index);
  }
  return buckets;
}

// Replaces the bucket's tensors with zeros for this topology.
inline void allocate_bucket(Bucket& bucket, std::vector<Weight>& weights, const Settings& settings,
                            const Topology& topology) {
  for (std::size_t index : bucket.weights) {
    Weight& weight = weights[index];
    if (!weight.placeholder.defined() && at::isFloatingType(bucket.master_type))
      weight.placeholder = make_placeholder(weight.shape, bucket.options);
    if (weight.placeholder.defined()) weight.point_to(weight.placeholder);
    weight.view.reset();
  }
  for (at::Tensor* tensor : {&bucket.whole, &bucket.gathered, &bucket.whole_gradient, &bucket.shard,
                             &bucket.master, &bucket.gradient, &bucket.first_moment, &bucket.second_moment})
    tensor->reset();

  std::int64_t shards = bucket.is_sharded ? topology.shards : 1;
  bucket.size = round_up(bucket.used, shards * kElementAlignment);
  bucket.shard_size = bucket.size / shards;
  bucket.shard_begin = shards > 1 ? topology.shard * bucket.shard_size : 0;
  bucket.gathers_on_demand = bucket.block && shards > 1;
  bucket.keeps_whole_gradient = settings.zero_stage < 2 || shards == 1;
  auto zero_shard = [&](at::ScalarType type) {
    return at::zeros({bucket.shard_size}, bucket.options.dtype(type));
  };
  auto shard_of = [&](const at::Tensor& whole) {
    return whole.narrow(0, bucket.shard_begin, bucket.shard_size);
  };

  bucket.whole = bucket.gathers_on_demand ? at::empty({bucket.size}, bucket.options)
                                          : at::zeros({bucket.size}, bucket.options);
  for (std::size_t index : bucket.weights) {
    Weight& weight = weights[index];
    weight.view = bucket.whole.narrow(0, weight.offset, weight.count).view(weight.shape);
    if (!bucket.gathers_on_demand) weight.point_to(weight.view);
  }
  if (bucket.gathers_on_demand) bucket.set_memory(nullptr);
  bucket.shard = bucket.gathers_on_demand ? zero_shard(bucket.whole.scalar_type()) : shard_of(bucket.whole);
  bucket.master =
      bucket.shard.scalar_type() == bucket.master_type ? bucket.shard : zero_shard(bucket.master_type);
  if (!bucket.is_trainable) return;
  if (bucket.keeps_whole_gradient)
    bucket.whole_gradient = at::zeros({bucket.size}, bucket.options.dtype(bucket.gradient_type));
  bucket.gradient =
      bucket.keeps_whole_gradient ? shard_of(bucket.whole_gradient) : zero_shard(bucket.gradient_type);
  if (settings.has_second || settings.momentum > 0) bucket.first_moment = zero_shard(bucket.master_type);
  if (settings.has_second) bucket.second_moment = zero_shard(bucket.master_type);
}

}  // namespace troupe::train::detail
