#include "actors/finetune/planner/estimate.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <tuple>

#include "actors/finetune/config.h"

namespace troupe::finetune {
namespace {

constexpr double kBucketBytes = 25 << 20;

// Numbers of parameters and features, as doubles because of their products.
struct Dimensions {
  explicit Dimensions(const DecoderConfig& decoder)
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

// Each ring that passes through a node gets an equal part of the node's link.
double ring_bandwidth(const Hardware& hardware, double ranks, double stride) {
  if (ranks * stride <= hardware.gpus_per_node) return hardware.intra_node_bandwidth;
  return std::min(hardware.intra_node_bandwidth,
                  hardware.inter_node_bandwidth / std::min<double>(stride, hardware.gpus_per_node));
}

// In an all-to-all or between stages, all devices of a node use its link at once.
double direct_bandwidth(const Hardware& hardware, double ranks, double stride) {
  if (ranks * stride <= hardware.gpus_per_node) return hardware.intra_node_bandwidth;
  return std::min(hardware.intra_node_bandwidth, hardware.inter_node_bandwidth / hardware.gpus_per_node);
}

double remote_share(double ranks) { return (ranks - 1) / ranks; }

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
  double holders = 1, stride = 1;  // The ranks with the same parameters, and their distance.
};

// The work and the memory of one pipeline rank.
class RankModel {
 public:
  RankModel(const Workload& workload, const Strategy& strategy, const Hardware& hardware, std::uint32_t rank)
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
        width_(workload.precision == Precision::bf16 ? 2 : 4),
        gradient_width_(micro_batches_ > 1 ? 4 : width_),
        is_last_(rank + 1 == layout_.pipeline) {
    double replicas = layout_.data_size(strategy.parallel.ranks);
    rows_ = workload.batch_size / replicas / micro_batches_;
    if (strategy.parallel.tokens_per_rank == 0) rows_ = std::ceil(rows_);
    tokens_ = rows_ * static_cast<double>(workload.row_tokens) / context_;
    auto key_heads = static_cast<double>(workload.decoder.kv_heads);
    head_share_ = std::ceil(key_heads / tensor_) / key_heads;
    for (std::uint32_t stage = rank; stage < layout_.stages(); stage += layout_.pipeline)
      layers_ += layers_of(stage);
    list_parameters(replicas * context_);
  }

  double state_memory() const {
    double bytes = 0;
    for (const ParameterSet& set : sets_) {
      double weight = set.is_trainable && workload_.lora ? 4 : width_;
      bytes += set.count * weight / (zero_ == 3 && set.is_in_blocks ? set.holders : 1);
      if (!set.is_trainable) continue;
      bytes += set.count * gradient_width_ / (zero_ >= 2 ? set.holders : 1);
      bytes += set.count * (weight == 2 ? 12 : 8) / (zero_ >= 1 ? set.holders : 1);
    }
    return bytes;
  }

  double activation_memory() const {
    double chunks = layout_.stages_per_rank;
    double later = layout_.pipeline - rank_ - 1;
    double passes = std::min(chunks == 1 ? later + 1 : 2 * later + (chunks - 1) * layout_.pipeline + 1,
                             micro_batches_ * chunks);
    double layer =
        2 * size_.hidden * (1 + 1 / tensor_) + (3 * size_.queries + 2 * size_.keys) * head_share_ +
        size_.active_networks * (3 * size_.inner / tensor_ + (size_.experts > 0 ? 2 * size_.hidden : 0));
    double stored = strategy_.activation_checkpointing ? size_.hidden / tensor_ : layer;
    // One layer also has its gradients, and is recomputed if its activations were not stored.
    double working = (strategy_.activation_checkpointing ? 1.5 : 0.5) * layer;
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
      if (hardware_.is_cpu) bytes += set.count * (set.is_trainable ? 12 : width_) / set.holders;
      if (zero_ < 2 || set.holders == 1) continue;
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
    double heads = std::ceil(static_cast<double>(workload_.decoder.heads) * head_share_);
    bool divides_heads = strategy_.parallel.attention == ContextAttention::ulysses;
    // The ring computes in f32 without a fused kernel. Its factor for GPUs is an assumption.
    double ring_slowdown = hardware_.is_cpu ? 1 : 10;
    double attention_share =
        head_share_ * (divides_heads ? std::ceil(heads / context_) / heads : ring_slowdown / context_);
    double pairs = rows_ * visible_pairs(workload_.decoder.windows.back(), workload_.row_tokens);
    double attention =
        (strategy_.activation_checkpointing ? 16 : 12) * pairs * size_.queries * attention_share;
    double products = size_.attention() * head_share_ + size_.active_networks * size_.network() / tensor_;
    double flops = layers_ * (2 * passes * products * tokens_ + hardware_.attention_slowdown * attention);
    if (is_last_) flops += (workload_.lora ? 4 : 6) * size_.embedding() / tensor_ * tokens_;
    // Each pass reads the weights, and each gradient is written and then added.
    double traffic = 0;
    for (const ParameterSet& set : sets_)
      traffic += set.count * (passes * width_ + (set.is_trainable ? 3 * gradient_width_ : 0));
    return flops / (hardware_.efficiency * hardware_.tflops * 1e12) + traffic / hardware_.memory_bandwidth;
  }

  double exchange_seconds() const {
    double activation = tokens_ * size_.hidden * width_;
    double passes = strategy_.activation_checkpointing ? 3 : 2;
    double seconds = 0;
    auto add = [&](double ranks, double operations, double bytes_each, double bandwidth) {
      if (ranks > 1) seconds += operations * (hardware_.latency + bytes_each / bandwidth);
    };
    add(tensor_, 4 * passes * layers_ + (rank_ == 0 || is_last_ ? 2 : 0), activation * remote_share(tensor_),
        hardware_.intra_node_bandwidth);
    if (strategy_.parallel.attention == ContextAttention::ring)
      add(context_, (passes + 1) * layers_ * (context_ - 1), 2 * tokens_ * size_.keys * head_share_ * width_,
          ring_bandwidth(hardware_, context_, tensor_));
    else
      add(context_, 2 * passes * layers_,
          tokens_ * (size_.queries + size_.keys) * head_share_ * width_ * remote_share(context_),
          direct_bandwidth(hardware_, context_, tensor_));
    add(layout_.expert, 2 * passes * layers_,
        size_.active_networks * activation * remote_share(layout_.expert),
        direct_bandwidth(hardware_, layout_.expert, tensor_));
    add(layout_.pipeline, 2.0 * layout_.stages_per_rank, activation / tensor_,
        direct_bandwidth(hardware_, strategy_.parallel.ranks, 1));
    return seconds;
  }

  // Of a whole step, without the part that computation hides.
  double synchronization_seconds() const {
    double overlapping = 0;
    double exposed = 0;
    for (const ParameterSet& set : sets_) {
      if (set.holders == 1 || set.count == 0) continue;
      double per_byte = set.count / 2 / all_reduce_rate(hardware_, set.holders, set.stride);
      bool is_gathered_per_block = zero_ == 3 && set.is_in_blocks;
      if (is_gathered_per_block)
        overlapping += 2 * micro_batches_ * (per_byte * width_ + layers_ * hardware_.latency);
      if (!set.is_trainable) continue;
      double latencies = hardware_.latency *
                         (is_gathered_per_block ? layers_ : std::ceil(set.count * width_ / kBucketBytes));
      overlapping +=
          (per_byte * gradient_width_ * (zero_ == 0 ? 2 : 1) + latencies) * (zero_ >= 2 ? micro_batches_ : 1);
      if (zero_ > 0 && !is_gathered_per_block) exposed += per_byte * width_ + latencies;
    }
    if (workload_.decoder.ties_embeddings && layout_.pipeline > 1 && !workload_.lora)
      exposed += size_.embedding() / tensor_ * gradient_width_ /
                 direct_bandwidth(hardware_, strategy_.parallel.ranks, 1);
    double hidden = hardware_.is_cpu ? 0 : compute_seconds() * 2 / 3 * (zero_ >= 2 ? micro_batches_ : 1);
    // The first and the last of the transfers never overlap.
    return exposed + std::max(overlapping - hidden, overlapping / 10);
  }

  double optimizer_seconds() const {
    constexpr double kBytesPerParameter = 40;  // The norm, the scaling and AdamW.
    double count = 0;
    for (const ParameterSet& set : sets_)
      count += set.is_trainable ? set.count / (zero_ > 0 ? set.holders : 1) : 0;
    return count * kBytesPerParameter / hardware_.memory_bandwidth;
  }

 private:
  double layers_of(std::uint32_t stage) const {
    const std::vector<std::int64_t>& given = strategy_.parallel.layers_per_stage;
    std::int64_t layers = workload_.decoder.layers;
    return static_cast<double>(given.empty()
                                   ? layers / layout_.stages() + (stage < layers % layout_.stages() ? 1 : 0)
                                   : given[stage]);
  }

  void list_parameters(double holders) {
    bool trains = !workload_.lora;
    double dense = size_.attention() * head_share_ +
                   (size_.experts > 0 ? size_.hidden * size_.experts : size_.network() / tensor_);
    double embeddings = (rank_ == 0 ? 1 : 0) + (is_last_ ? 1 : 0);
    if (workload_.decoder.ties_embeddings) embeddings = std::min(embeddings, 1.0);
    sets_[0] = {layers_ * dense, trains, true, holders, tensor_};
    sets_[1] = {layers_ * size_.experts / layout_.expert * size_.network() / tensor_, trains, true,
                holders / layout_.expert, tensor_ * layout_.expert};
    sets_[2] = {embeddings * size_.embedding() / tensor_, trains, false, holders, tensor_};
    if (trains) return;
    double features = 0;
    for (const std::string& target : workload_.lora->targets) {
      bool is_key = target == "k_proj" || target == "v_proj";
      bool is_query = target == "q_proj" || target == "o_proj";
      features += size_.hidden + (is_key     ? size_.keys * head_share_
                                  : is_query ? size_.queries * head_share_
                                             : size_.inner / tensor_);
    }
    sets_[3] = {layers_ * features * static_cast<double>(workload_.lora->rank), true, true, holders, tensor_};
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
  std::array<ParameterSet, 4> sets_;  // Dense layers, experts, embeddings and adapters.
};

}  // namespace

Workload workload_of(const Config& config, const DecoderConfig& decoder, std::int64_t row_tokens) {
  Workload workload{decoder, config.lora, config.precision, config.batch_size, row_tokens};
  if (workload.lora) resolve_targets(*workload.lora, decoder);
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
  // With even stages, no rank in the middle has more layers or activations than the first.
  std::uint32_t step = strategy.parallel.layers_per_stage.empty() ? std::max(layout.pipeline - 1, 1U) : 1;
  Estimate result;
  double fastest_pass = HUGE_VAL;
  for (std::uint32_t rank = 0; rank < layout.pipeline; rank += step) {
    RankModel model(workload, strategy, hardware, rank);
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
  double width = precision == Precision::bf16 ? 2 : 4;
  double replicated = zero_stage == 0 ? 16 : width * (3 - zero_stage);
  return parameters * (replicated + (16 - replicated) / ranks);
}

double count_parameters(const DecoderConfig& decoder) {
  Dimensions size(decoder);
  double layer =
      size.attention() + size.hidden * (size.experts + 2) + std::max(size.experts, 1.0) * size.network();
  return size.layers * layer + size.hidden + (decoder.ties_embeddings ? 1 : 2) * size.embedding();
}

double conventional_flops_per_token(const DecoderConfig& decoder, std::int64_t row_tokens) {
  Dimensions size(decoder);
  return 6 * (size.layers * size.active_per_layer() + size.embedding()) +
         12 * size.layers * size.queries * static_cast<double>(row_tokens);
}

double all_reduce_rate(const Hardware& hardware, double ranks, double stride) {
  return ring_bandwidth(hardware, ranks, stride) / (2 * remote_share(ranks));
}

double count_flops(const DecoderConfig& config, bool has_frozen_weights,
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
  double bytes = size.layers * share * (spec.precision == Precision::bf16 ? 2 : 4);
  for (auto [ranks, ms] : ms_per_byte) {
    double features = spec.plan.attention == ContextAttention::ring ? (passes + 1) * 2 * size.keys * ranks
                                                                    : passes * 2 * (size.queries + size.keys);
    costs.communication_ms[ranks] = ranks == 1 ? 0 : ms * bytes * features;
  }
  return costs;
}

}  // namespace troupe::finetune
