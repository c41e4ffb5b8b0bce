#include "actors/finetune/planner/estimate.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <tuple>

#include "actors/finetune/config.h"
#include "actors/finetune/planner/network.h"

namespace troupe::finetune {
namespace {

constexpr double kBucketBytes = 25 << 20;
// How often a pass reads or writes a layer's activations in norms, RoPE, SwiGLU and additions.
constexpr double kAccessesPerActivation = 3;
// Attention without a fused kernel on a GPU, relative to other products in f32. It is an assumption.
constexpr double kUnfusedAttentionSlowdown = 2;

// Numbers of parameters and features, as doubles because of their products.
struct Dimensions {
  explicit Dimensions(const Architecture& decoder)
      : hidden(static_cast<double>(decoder.hidden_size)),
        inner(static_cast<double>(decoder.intermediate_size)),
        queries(static_cast<double>(decoder.heads * decoder.head_dim)),
        keys(static_cast<double>(decoder.kv_heads * decoder.head_dim)),
        vocabulary(static_cast<double>(decoder.vocab_size)),
        layers(static_cast<double>(decoder.layers)),
        experts(static_cast<double>(decoder.experts)),
        active_networks(std::max(static_cast<double>(decoder.experts_per_token), 1.0)) {}

  double attention() const { return 2 * hidden * (queries + keys); }
  double network() const { return 3 * hidden * inner; }
  double embedding() const { return vocabulary * hidden; }
  double active_per_layer() const { return attention() + hidden * experts + active_networks * network(); }

  double hidden, inner, queries, keys, vocabulary, layers, experts, active_networks;
};

double visible_pairs(std::int64_t window, std::int64_t length) {
  auto seen = static_cast<double>(window > 0 ? std::min(window, length) : length);
  return seen * (seen + 1) / 2 + (static_cast<double>(length) - seen) * seen;
}

double count_micro_batches(const Workload& workload, const Strategy& strategy) {
  const ParallelConfig& parallel = strategy.parallel;
  if (parallel.tokens_per_rank == 0) return strategy.gradient_accumulation;
  double capacity =
      static_cast<double>(parallel.tokens_per_rank) * parallel.layout.context_size(parallel.ranks);
  return std::ceil(workload.batch_size * static_cast<double>(workload.row_tokens) / capacity);
}

// Parameters of one rank that are treated alike.
struct ParameterSet {
  double count = 0;
  bool is_trainable = false, is_in_blocks = false;
  RankGroup holders = {};  // The ranks with the same parameters.
  double largest_matrix = 0;
};

// The work and the memory of one pipeline rank.
class RankModel {
 public:
  RankModel(const Workload& workload, const Strategy& strategy, const Hardware& hardware,
            const std::vector<std::int64_t>& first_layers, std::uint32_t rank)
      : workload_(workload),
        strategy_(strategy),
        hardware_(hardware),
        layout_(strategy.parallel.layout),
        size_(workload.decoder),
        rank_(rank),
        zero_(strategy.parallel.zero),
        tensor_(layout_.tensor),
        context_(layout_.context_size(strategy.parallel.ranks)),
        micro_batches_(count_micro_batches(workload, strategy)),
        width_(workload.precision == Precision::f32 ? 4 : 2),
        gradient_width_(micro_batches_ > 1 ? 4 : width_),
        is_last_(rank + 1 == layout_.pipeline) {
    double replicas = layout_.data_size(strategy.parallel.ranks);
    rows_ = workload.batch_size / replicas / micro_batches_;
    if (strategy.parallel.tokens_per_rank == 0) rows_ = std::ceil(rows_);
    tokens_ = rows_ * static_cast<double>(workload.row_tokens) / context_;
    auto key_heads = static_cast<double>(workload.decoder.kv_heads);
    head_share_ = std::ceil(key_heads / tensor_) / key_heads;
    for (std::uint32_t stage = rank; stage < layout_.stages(); stage += layout_.pipeline) {
      for (std::int64_t layer = first_layers[stage]; layer < first_layers[stage + 1]; ++layer) {
        ++layers_;
        pairs_ += rows_ * visible_pairs(workload.decoder.windows[static_cast<std::size_t>(layer)],
                                        workload.row_tokens);
      }
    }
    list_parameters(replicas * context_);
  }

  double state_memory() const {
    double bytes = 0;
    for (const ParameterSet& set : sets_) {
      double weight = set.is_trainable && workload_.lora ? 4 : width_;
      double shards = zero_ == 3 && set.is_in_blocks ? set.holders.ranks : 1;
      // Each gather of a trained block converts its f32 shard.
      if (shards == 1 || !set.is_trainable || weight == 4) bytes += set.count * weight / shards;
      if (!set.is_trainable) continue;
      bytes += set.count * gradient_width_ / (zero_ >= 2 ? set.holders.ranks : 1);
      bytes += set.count * (weight == 2 ? 12 : 8) / (zero_ >= 1 ? set.holders.ranks : 1);
    }
    return bytes;
  }

  double activation_memory() const {
    double chunks = layout_.stages_per_rank;
    double later = layout_.pipeline - rank_ - 1;
    double passes = std::min(chunks == 1 ? later + 1 : 2 * later + (chunks - 1) * layout_.pipeline + 1,
                             micro_batches_ * chunks);
    double stored = strategy_.activation_checkpointing ? size_.hidden / tensor_ : stored_per_token();
    // The layer at work also has its gathered input and its gradients, and is recomputed if it stored
    // nothing.
    double working = 3 * size_.hidden + network_per_token() +
                     (strategy_.activation_checkpointing ? stored_per_token() : 0);
    double bytes = tokens_ * width_ * (passes * layers_ / chunks * stored + working);
    double logits = std::min(tokens_ * size_.vocabulary / tensor_, hardware_.is_cpu ? 0x1p23 : 0x1p27);
    if (is_last_) bytes += logits * (width_ + 4) + 3 * tokens_ * size_.hidden * width_;
    return hardware_.activation_factor * bytes;
  }

  double other_memory() const {
    double bytes = hardware_.reserved_memory;
    double embedding = size_.embedding() / tensor_;
    // The gradient of a matrix exists on its own before it moves into its bucket.
    if (!workload_.lora) bytes += is_last_ ? 8 * embedding : rank_ == 0 ? width_ * embedding : 0;
    for (const ParameterSet& set : sets_) {
      // A checkpoint is written from a copy in host memory.
      if (hardware_.is_cpu && set.is_trainable) bytes += set.count * 12 / set.holders.ranks;
      if (zero_ < 2 || set.holders.ranks == 1) continue;
      if (zero_ == 3 && set.is_in_blocks)
        bytes += 2 * set.count / std::max(layers_, 1.0) * (width_ + (set.is_trainable ? gradient_width_ : 0));
      else if (set.is_trainable)
        bytes += std::min(set.count * gradient_width_, set.is_in_blocks ? 2 * kBucketBytes : HUGE_VAL);
    }
    return bytes;
  }

  // Of one micro-batch in all stages of the rank.
  double compute_seconds() const {
    double passes = (workload_.lora ? 2 : 3) + (strategy_.activation_checkpointing ? 1 : 0);
    double products = size_.attention() * head_share_ + size_.active_networks * size_.network() / tensor_;
    double flops = layers_ * 2 * passes * products * tokens_;
    if (is_last_) flops += (workload_.lora ? 4 : 6) * size_.embedding() / tensor_ * tokens_;
    // The backward pass counts twice here, also with frozen weights.
    double traffic = kAccessesPerActivation * (strategy_.activation_checkpointing ? 4 : 3) * tokens_ *
                     width_ * (layers_ * stored_per_token() + (is_last_ ? size_.vocabulary / tensor_ : 0));
    // Each pass reads the weights, and each gradient is written and then added.
    for (const ParameterSet& set : sets_)
      traffic += set.count * (passes * width_ + (set.is_trainable ? 3 * gradient_width_ : 0));
    return product_seconds(flops, workload_.precision) + attention_seconds() +
           traffic / hardware_.memory_bandwidth;
  }

  double exchange_seconds() const {
    double activation = tokens_ * size_.hidden * width_;
    double passes = strategy_.activation_checkpointing ? 3 : 2;
    // The backward pass gathers the input of both sublayers again.
    double seconds =
        ((4 * passes + 2) * layers_ + (rank_ == 0 || is_last_ ? 2 : 0)) *
        (collective_latency(hardware_, {tensor_}) + ring_seconds(hardware_, {tensor_}, activation));
    double head_bytes = tokens_ * head_share_ * width_;
    if (strategy_.parallel.attention == ContextAttention::ring)
      seconds += (passes + 1) * layers_ * (context_ - 1) *
                 send_seconds(hardware_, {context_, tensor_}, 2 * size_.keys * head_bytes);
    else
      seconds +=
          2 * passes * layers_ *
          all_to_all_seconds(hardware_, {context_, tensor_}, (size_.queries + size_.keys) * head_bytes);
    seconds += 2 * passes * layers_ *
               all_to_all_seconds(hardware_, {static_cast<double>(layout_.expert), tensor_},
                                  size_.active_networks * activation);
    return seconds + 2.0 * layout_.stages_per_rank * between_stages_seconds(activation / tensor_);
  }

  // Of a whole step, without the part that computation hides.
  double synchronization_seconds() const {
    double overlapping = 0;
    double exposed = 0;
    for (const ParameterSet& set : sets_) {
      if (set.holders.ranks == 1 || set.count == 0) continue;
      bool is_gathered_per_block = zero_ == 3 && set.is_in_blocks;
      double buckets = is_gathered_per_block
                           ? layers_
                           : std::ceil(set.count / std::max(kBucketBytes / width_, set.largest_matrix));
      auto transfer = [&](double width) {
        return buckets * collective_latency(hardware_, set.holders) +
               ring_seconds(hardware_, set.holders, set.count * width);
      };
      if (is_gathered_per_block) overlapping += 2 * micro_batches_ * transfer(width_);
      if (!set.is_trainable) continue;
      overlapping += transfer(gradient_width_) * (zero_ == 0 ? 2 : 1) * (zero_ >= 2 ? micro_batches_ : 1);
      if (zero_ > 0 && !is_gathered_per_block) exposed += transfer(width_);
    }
    if (workload_.decoder.ties_embeddings && !workload_.lora)
      exposed += between_stages_seconds(size_.embedding() / tensor_ * gradient_width_);
    // Reductions overlap with the backward pass, and the gathers of stage 3 also with the forward pass.
    double hidden = hardware_.is_cpu ? 0
                                     : (compute_seconds() + exchange_seconds()) * (zero_ == 3 ? 1 : 2.0 / 3) *
                                           (zero_ >= 2 ? micro_batches_ : 1);
    // The first and the last of the transfers never overlap.
    return exposed + std::max(overlapping - hidden, overlapping / 10);
  }

  double optimizer_seconds() const {
    constexpr double kBytesPerParameter = 40;  // The norm, the scaling and AdamW.
    double count = 0;
    for (const ParameterSet& set : sets_)
      count += set.is_trainable ? set.count / (zero_ > 0 ? set.holders.ranks : 1) : 0;
    return count * kBytesPerParameter / hardware_.memory_bandwidth;
  }

 private:
  // The numbers that a layer keeps for the backward pass.
  double stored_per_token() const {
    return 2 * size_.hidden / tensor_ + 2 * (size_.queries + size_.keys) * head_share_ + network_per_token();
  }

  // Experts also keep the rows that were routed to them, and their results.
  double network_per_token() const {
    return 2 * size_.active_networks * (size_.inner / tensor_ + (size_.experts > 0 ? size_.hidden : 0));
  }

  double product_seconds(double flops, Precision precision) const {
    return flops / (hardware_.efficiency * hardware_.peak_tflops(precision) * 1e12);
  }

  double attention_seconds() const {
    double heads = std::ceil(static_cast<double>(workload_.decoder.heads) * head_share_);
    bool is_ring = strategy_.parallel.attention == ContextAttention::ring && context_ > 1;
    double share = head_share_ * (is_ring ? 1 / context_ : std::ceil(heads / context_) / heads);
    double flops = (strategy_.activation_checkpointing ? 16 : 12) * pairs_ * size_.queries * share;
    // FlashAttention takes neither f32 nor the soft cap of Gemma 2.
    bool is_fused = !is_ring && workload_.precision != Precision::f32 && workload_.decoder.attention_cap == 0;
    if (is_fused || hardware_.is_cpu)
      return hardware_.attention_slowdown * product_seconds(flops, workload_.precision);
    return kUnfusedAttentionSlowdown * product_seconds(flops, Precision::f32);
  }

  double between_stages_seconds(double bytes) const {
    double stages = layout_.pipeline;
    return stages > 1 ? send_seconds(hardware_, {stages, strategy_.parallel.ranks / stages}, bytes) : 0;
  }

  // Returns the inputs plus the outputs of a target of LoRA.
  double adapted_features(const std::string& target) const {
    if (target == "k_proj" || target == "v_proj") return size_.hidden + size_.keys * head_share_;
    if (target == "q_proj" || target == "o_proj") return size_.hidden + size_.queries * head_share_;
    if (target == "qkv_proj") return size_.hidden + (size_.queries + 2 * size_.keys) * head_share_;
    return size_.hidden + (target == "gate_up_proj" ? 2 : 1) * size_.inner / tensor_;
  }

  void list_parameters(double holders) {
    bool trains = !workload_.lora;
    double dense = size_.attention() * head_share_ +
                   (size_.experts > 0 ? size_.hidden * size_.experts : size_.network() / tensor_);
    double embeddings = (rank_ == 0 ? 1 : 0) + (is_last_ ? 1 : 0);
    if (workload_.decoder.ties_embeddings) embeddings = std::min(embeddings, 1.0);
    double matrix = size_.hidden * std::max(size_.queries, size_.inner) / tensor_;
    sets_[0] = {layers_ * dense, trains, true, {holders, tensor_}, matrix};
    sets_[1] = {layers_ * size_.experts / layout_.expert * size_.network() / tensor_,
                trains,
                true,
                {holders / layout_.expert, tensor_ * layout_.expert},
                size_.hidden * size_.inner / tensor_};
    sets_[2] = {embeddings * size_.embedding() / tensor_,
                trains,
                false,
                {holders, tensor_},
                size_.embedding() / tensor_};
    if (trains) return;
    double features = 0;
    for (const std::string& target : workload_.lora->targets) features += adapted_features(target);
    sets_[3] = {
        layers_ * features * static_cast<double>(workload_.lora->rank), true, true, {holders, tensor_}};
  }

  const Workload& workload_;
  const Strategy& strategy_;
  const Hardware& hardware_;
  const train::ParallelLayout& layout_;
  Dimensions size_;
  std::uint32_t rank_, zero_;
  double tensor_, context_, micro_batches_, width_, gradient_width_;
  bool is_last_;
  double rows_ = 0, tokens_ = 0;  // Of a micro-batch. The tokens are those of one context rank.
  double head_share_ = 1, layers_ = 0;
  double pairs_ = 0;  // Of a query and a key that it sees, in a micro-batch and all layers of the rank.
  std::array<ParameterSet, 4> sets_;  // Dense layers, experts, embeddings and adapters.
};

}  // namespace

Workload workload_of(const Config& config, const Architecture& architecture, std::int64_t row_tokens) {
  Workload workload{architecture, config.lora, config.precision, config.batch_size, row_tokens};
  if (workload.lora) resolve_targets(*workload.lora, architecture);
  return workload;
}

Strategy strategy_of(const Config& config) {
  return {config.parallel, config.gradient_accumulation, config.activation_checkpointing};
}

Estimate estimate(const Workload& workload, const Strategy& strategy, const Hardware& hardware) {
  const train::ParallelLayout& layout = strategy.parallel.layout;
  double micro_batches = count_micro_batches(workload, strategy);
  // An incomplete round of the interleaved schedule is little faster than a complete one.
  double fillers = layout.stages_per_rank > 1
                       ? std::ceil(micro_batches / layout.pipeline) * layout.pipeline - micro_batches
                       : 0;
  double bubble = (layout.pipeline - 1 + fillers * (layout.stages_per_rank - 1)) / layout.stages_per_rank;
  const std::vector<std::int64_t>& windows = workload.decoder.windows;
  std::vector<std::int64_t> first_layers = first_layers_of_stages(
      workload.decoder, layout, {strategy.parallel.attention, strategy.parallel.layers_per_stage});
  // With even stages of equal layers, no rank in the middle has more work or activations than the first.
  bool is_even = strategy.parallel.layers_per_stage.empty() &&
                 std::ranges::adjacent_find(windows, std::not_equal_to()) == windows.end();
  std::uint32_t step = is_even ? std::max(layout.pipeline - 1, 1U) : 1;
  Estimate result;
  double fastest_pass = HUGE_VAL;
  for (std::uint32_t rank = 0; rank < layout.pipeline; rank += step) {
    RankModel model(workload, strategy, hardware, first_layers, rank);
    Estimate own{model.state_memory(), model.activation_memory(), model.other_memory()};
    if (own.memory() > result.memory())
      std::tie(result.state_memory, result.activation_memory, result.other_memory) =
          std::tie(own.state_memory, own.activation_memory, own.other_memory);
    double communication = micro_batches * model.exchange_seconds() + model.synchronization_seconds();
    double seconds = micro_batches * model.compute_seconds() + communication + model.optimizer_seconds();
    fastest_pass = std::min(fastest_pass, model.compute_seconds() + model.exchange_seconds());
    if (seconds <= result.step_seconds) continue;
    result.step_seconds = seconds;
    result.communication_seconds = communication;
  }
  result.bubble_seconds = bubble * fastest_pass;
  result.step_seconds += result.bubble_seconds;
  return result;
}

double model_state_bytes(double parameters, std::uint32_t ranks, std::uint32_t zero_stage,
                         Precision precision) {
  double width = precision == Precision::f32 ? 4 : 2;
  double replicated = zero_stage == 0 ? 16 : width * (3 - zero_stage);
  return parameters * (replicated + (16 - replicated) / ranks);
}

double count_parameters(const Architecture& decoder) {
  Dimensions size(decoder);
  double layer =
      size.attention() + size.hidden * (size.experts + 2) + std::max(size.experts, 1.0) * size.network();
  return size.layers * layer + size.hidden + (decoder.ties_embeddings ? 1 : 2) * size.embedding();
}

double conventional_flops_per_token(const Architecture& decoder, std::int64_t row_tokens) {
  Dimensions size(decoder);
  double keys = 0;
  for (std::int64_t window : decoder.windows)
    keys += static_cast<double>(window > 0 ? std::min(window, row_tokens) : row_tokens);
  return 6 * (size.layers * size.active_per_layer() + size.embedding()) + 12 * size.queries * keys;
}

double count_flops(const Architecture& config, bool has_frozen_weights,
                   const std::vector<std::int64_t>& lengths, std::int64_t targets) {
  Dimensions size(config);
  double products = size.embedding() * static_cast<double>(targets);
  double pairs = 0;
  for (std::int64_t length : lengths) {
    products += size.layers * size.active_per_layer() * static_cast<double>(length);
    for (std::int64_t window : config.windows) pairs += visible_pairs(window, length);
  }
  return (has_frozen_weights ? 4 : 6) * products + 12 * pairs * size.queries;
}

train::SequenceCostModel detail::estimate_sequence_costs(const ModelSpec& spec,
                                                         const train::ParallelLayout& layout,
                                                         double peak_flops,
                                                         const std::map<std::uint32_t, double>& ms_per_byte) {
  Dimensions size(spec.decoder);
  double share = 1.0 / layout.tensor / layout.pipeline;
  double ms_per_flop = 1000 * share / (Hardware().efficiency * peak_flops);
  double passes = spec.recomputes ? 3 : 2;
  train::SequenceCostModel costs;
  costs.linear_ms = ms_per_flop * count_flops(spec.decoder, spec.lora.has_value(), {1}, 1);
  costs.quadratic_ms = ms_per_flop * 6 * size.layers * size.queries;
  // Reading the weights and accumulating their gradients take about as long as this many tokens.
  costs.constant_ms = (spec.uses_gpu ? 300 : 30) * costs.linear_ms;
  costs.tokens_per_rank = spec.tokens_per_rank;
  double bytes = size.layers * share * (spec.precision == Precision::f32 ? 4 : 2);
  for (auto [ranks, ms] : ms_per_byte) {
    double features = spec.plan.attention == ContextAttention::ring ? (passes + 1) * 2 * size.keys * ranks
                                                                    : passes * 2 * (size.queries + size.keys);
    costs.communication_ms[ranks] = ranks == 1 ? 0 : ms * bytes * features;
  }
  return costs;
}

}  // namespace troupe::finetune
