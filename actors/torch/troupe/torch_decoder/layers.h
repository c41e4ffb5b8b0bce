// The modules of the decoder. Their parameters have the names that Hugging Face checkpoints use.
//
// Owner: the decoder. Thread: one at a time. Errors: those of libtorch.
#pragma once

#include <torch/nn/module.h>

#include <array>
#include <cmath>
#include <memory>
#include <string>
#include <tuple>

#include "troupe/torch_decoder/attention.h"
#include "troupe/torch_engine/deferred.h"

namespace troupe::finetune {

struct DecoderOptions {
  std::optional<LoraConfig> lora = {};  // With LoRA, only the adapters require gradients.
  // Without it, the weights have no memory until load_weights() or Trainer::initial_weights() fills them.
  bool has_random_weights = false;
  at::ScalarType dtype = at::kFloat;  // Of the weights and the activations. Adapters are always f32.
  at::Device device = at::kCPU;
};

namespace detail {

// A module that creates its parameters according to the options.
class DecoderPart : public torch::nn::Module {
 public:
  DecoderPart(const DecoderConfig& config, const DecoderOptions& options)
      : options_(options), deviation_(config.initializer_range) {}

  // Random weights are normally distributed, unless `constant` is set.
  at::Tensor add_weight(const std::string& name, at::IntArrayRef shape, std::optional<double> constant = {}) {
    auto options = at::TensorOptions(options_.dtype).device(options_.device);
    at::Tensor weight = at::empty({0}, options);
    if (!options_.has_random_weights)
      weight.set_data(train::detail::make_placeholder(shape, options));
    else
      weight =
          constant ? at::full(shape, *constant, options) : at::empty(shape, options).normal_(0, deviation_);
    return register_parameter(name, weight, !options_.lora);
  }

  // Registers a submodule that has only the parameter "weight".
  at::Tensor add_weight_module(const std::string& name, at::IntArrayRef shape,
                               std::optional<double> constant = {}) {
    std::shared_ptr<DecoderPart> part(new DecoderPart(options_, deviation_));
    return register_module(name, part)->add_weight("weight", shape, constant);
  }

 private:
  DecoderPart(const DecoderOptions& options, double deviation) : options_(options), deviation_(deviation) {}

  DecoderOptions options_;
  double deviation_;
};

class Projection : public DecoderPart {
 public:
  Projection(const DecoderConfig& config, const DecoderOptions& options, const std::string& name,
             std::int64_t inputs, std::int64_t outputs, bool has_bias)
      : DecoderPart(config, options), weight_(add_weight("weight", {outputs, inputs})) {
    if (has_bias) bias_ = add_weight("bias", {outputs}, 0);
    const std::optional<LoraConfig>& lora = options.lora;
    if (!lora || std::ranges::count(lora->targets.empty() ? lora_targets(config) : lora->targets, name) == 0)
      return;
    // This is peft's default initialization.
    double bound = 1 / std::sqrt(static_cast<double>(inputs));
    a_ = register_parameter(
        "lora_A", at::empty({lora->rank, inputs}, at::kFloat).uniform_(-bound, bound).to(options.device));
    b_ = register_parameter("lora_B", at::zeros({outputs, lora->rank}, at::kFloat).to(options.device));
    scale_ = lora->alpha_or_default() / static_cast<double>(lora->rank);
    dropout_ = lora->dropout;
  }

  at::Tensor forward(const at::Tensor& x) {
    at::Tensor y =
        a_ && dropout_ > 0 && is_training()
            ? product(x, weight_).add(product(product(at::dropout(x, dropout_, true), *a_), *b_), scale_)
            : AdaptedProduct::apply(x, weight_, a_, b_, scale_);
    return bias_.defined() ? y.add(bias_.to(y.scalar_type()), bias_share_) : y;
  }

  // If the outputs of several ranks are summed, each of them adds a share of the bias.
  void set_bias_share(double share) { bias_share_ = share; }

 private:
  at::Tensor weight_, bias_;
  std::optional<at::Tensor> a_, b_;
  double scale_ = 0, dropout_ = 0, bias_share_ = 1;
};

class SelfAttention : public torch::nn::Module {
 public:
  SelfAttention(const DecoderConfig& config, const DecoderOptions& options, std::int64_t window)
      : head_dim_(config.head_dim), window_(window), dropout_(config.attention_dropout) {
    auto add = [&](const char* name, std::int64_t inputs, std::int64_t outputs, bool has_bias) {
      return register_module(name,
                             std::make_shared<Projection>(config, options, name, inputs, outputs, has_bias));
    };
    q_ = add("q_proj", config.hidden_size, config.heads * head_dim_, config.qkv_bias);
    k_ = add("k_proj", config.hidden_size, config.kv_heads * head_dim_, config.qkv_bias);
    v_ = add("v_proj", config.hidden_size, config.kv_heads * head_dim_, config.qkv_bias);
    o_ = add("o_proj", config.heads * head_dim_, config.hidden_size, config.output_bias);
  }

  at::Tensor forward(const at::Tensor& x, const PackedLayout& layout) {
    auto heads_of = [&](Projection& projection) {
      return projection.forward(x).unflatten(1, {-1, head_dim_});
    };
    at::Tensor queries = layout.rotate(heads_of(*q_));
    at::Tensor keys = layout.rotate(heads_of(*k_));
    at::Tensor values = heads_of(*v_);
    return o_->forward(
        layout.attend(queries, keys, values, window_, is_training() ? dropout_ : 0).flatten(1));
  }

 private:
  std::shared_ptr<Projection> q_, k_, v_, o_;
  std::int64_t head_dim_, window_;
  double dropout_;
};

class FeedForward : public torch::nn::Module {
 public:
  FeedForward(const DecoderConfig& config, const DecoderOptions& options) {
    auto add = [&](const char* name, std::int64_t inputs, std::int64_t outputs) {
      return register_module(
          name, std::make_shared<Projection>(config, options, name, inputs, outputs, config.mlp_bias));
    };
    bool is_expert = config.experts > 0;
    gate_ = add(is_expert ? "w1" : "gate_proj", config.hidden_size, config.intermediate_size);
    up_ = add(is_expert ? "w3" : "up_proj", config.hidden_size, config.intermediate_size);
    down_ = add(is_expert ? "w2" : "down_proj", config.intermediate_size, config.hidden_size);
  }

  at::Tensor forward(const at::Tensor& x) {
    at::Tensor gate = gate_->forward(x);
    return down_->forward(SwiGlu::apply(gate, up_->forward(x)));
  }

 private:
  std::shared_ptr<Projection> gate_, up_, down_;
};

// Jiang et al., 2024.
class SparseExperts : public DecoderPart {
 public:
  SparseExperts(const DecoderConfig& config, const DecoderOptions& options)
      : DecoderPart(config, options),
        router_(add_weight_module("gate", {config.experts, config.hidden_size})),
        per_token_(config.experts_per_token) {
    auto list = register_module("experts", std::make_shared<torch::nn::Module>());
    for (std::int64_t i = 0; i < config.experts; ++i)
      experts_.push_back(
          list->register_module(std::to_string(i), std::make_shared<FeedForward>(config, options)));
  }

  // Also returns the balancing loss, if the layout computes it.
  std::tuple<at::Tensor, at::Tensor> forward(const at::Tensor& x, const PackedLayout& layout) {
    train::Routing routing = train::route_top_k(product(x, router_), per_token_);
    at::Tensor imbalance = layout.balancing_loss(routing);
    auto expert = [&](std::int64_t index, const at::Tensor& rows) {
      return experts_[static_cast<std::size_t>(index)]->forward(rows);
    };
    return {train::apply_experts(layout.expert_group(), x, routing, expert), imbalance};
  }

 private:
  at::Tensor router_;
  std::vector<std::shared_ptr<FeedForward>> experts_;
  std::int64_t per_token_;
};

class DecoderLayer : public DecoderPart {
 public:
  DecoderLayer(const DecoderConfig& config, const DecoderOptions& options, std::int64_t window)
      : DecoderPart(config, options), epsilon_(config.norm_epsilon) {
    first_norm_ = add_weight_module("input_layernorm", {config.hidden_size}, 1);
    attention_ = register_module("self_attn", std::make_shared<SelfAttention>(config, options, window));
    second_norm_ = add_weight_module("post_attention_layernorm", {config.hidden_size}, 1);
    if (config.experts > 0)
      experts_ = register_module("block_sparse_moe", std::make_shared<SparseExperts>(config, options));
    else
      dense_ = register_module("mlp", std::make_shared<FeedForward>(config, options));
  }

  // Returns the hidden states and the balancing loss, which may be undefined.
  std::tuple<at::Tensor, at::Tensor> forward(const at::Tensor& x,
                                             const std::shared_ptr<const PackedLayout>& layout) {
    WithoutAutocast explicit_types;
    at::Tensor input = layout->enter_sublayer(RmsNorm::apply(x, first_norm_, epsilon_));
    at::Tensor attended = x + layout->leave_sublayer(attention_->forward(input, *layout));
    input = layout->enter_sublayer(RmsNorm::apply(attended, second_norm_, epsilon_));
    auto [output, imbalance] =
        dense_ ? std::tuple(dense_->forward(input), at::Tensor()) : experts_->forward(input, *layout);
    return {attended + layout->leave_sublayer(output), imbalance};
  }

 private:
  at::Tensor first_norm_, second_norm_;
  std::shared_ptr<SelfAttention> attention_;
  std::shared_ptr<FeedForward> dense_;
  std::shared_ptr<SparseExperts> experts_;
  double epsilon_;
};

}  // namespace detail
}  // namespace troupe::finetune
