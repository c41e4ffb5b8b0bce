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
  DecoderPart(std::shared_ptr<const Architecture> architecture, DecoderOptions options)
      : architecture_(std::move(architecture)), options_(std::move(options)) {}

  const Architecture& config() const { return *architecture_; }

  // Random weights are normally distributed, unless `constant` is set.
  at::Tensor add_weight(const std::string& name, at::IntArrayRef shape, std::optional<double> constant = {}) {
    auto options = at::TensorOptions(options_.dtype).device(options_.device);
    at::Tensor weight = at::empty({0}, options);
    if (!options_.has_random_weights)
      weight.set_data(train::detail::make_placeholder(shape, options));
    else
      weight = constant ? at::full(shape, *constant, options)
                        : at::empty(shape, options).normal_(0, config().initializer_range);
    return register_parameter(name, weight, !options_.lora);
  }

  // Registers a submodule, whose constructor takes the arguments after those of this one.
  template <class Part = DecoderPart, class... Arguments>
  std::shared_ptr<Part> add_part(const std::string& name, const Arguments&... arguments) {
    return register_module(name, std::make_shared<Part>(architecture_, options_, arguments...));
  }

  at::Tensor add_norm(const std::string& name, std::int64_t features) {
    return add_part(name)->add_weight("weight", {features}, 1 - config().norm_offset);
  }
  NormOptions norm_options() const { return {config().norm_epsilon, config().norm_offset}; }

 protected:
  std::shared_ptr<const Architecture> architecture_;
  DecoderOptions options_;
};

class Projection : public DecoderPart {
 public:
  struct Shape {
    std::string name;
    std::int64_t inputs = 0, outputs = 0;
    bool has_bias = false;
  };

  // `first` is the first projection of the same input, or null.
  Projection(std::shared_ptr<const Architecture> architecture, const DecoderOptions& options,
             const Shape& shape, const std::shared_ptr<Projection>& first = nullptr)
      : DecoderPart(std::move(architecture), options),
        weight_(add_weight("weight", {shape.outputs, shape.inputs})) {
    if (shape.has_bias) bias_ = add_weight("bias", {shape.outputs}, 0);
    const std::optional<LoraConfig>& lora = options.lora;
    if (!lora || std::ranges::count(lora->targets.empty() ? lora_targets(config()) : lora->targets,
                                    stored_projection(config(), shape.name)) == 0)
      return;
    // This is peft's default initialization.
    double bound = 1 / std::sqrt(static_cast<double>(shape.inputs));
    a_ = register_parameter(
        "lora_A",
        first && first->a_ && config().fuses_projections
            ? *first->a_
            : at::empty({lora->rank, shape.inputs}, at::kFloat).uniform_(-bound, bound).to(options.device));
    b_ = register_parameter("lora_B", at::zeros({shape.outputs, lora->rank}, at::kFloat).to(options.device));
    scale_ = lora->alpha_or_default() / static_cast<double>(lora->rank);
    dropout_ = lora->dropout;
  }

  at::Tensor forward(const Activation& x) {
    at::Tensor y = a_ && dropout_ > 0 && is_training()
                       ? product(x, weight_)
                             .add(product(product(at::dropout(x.value, dropout_, true), *a_), *b_), scale_)
                       : AdaptedProduct::apply(x.value, weight_, a_, b_, scale_, x);
    return bias_.defined() ? y.add(bias_.to(y.scalar_type()), bias_share_) : y;
  }

  // If the outputs of several ranks are summed, each of them adds a share of the bias.
  void set_bias_share(double share) { bias_share_ = share; }

 private:
  at::Tensor weight_, bias_;
  std::optional<at::Tensor> a_, b_;
  double scale_ = 0, dropout_ = 0, bias_share_ = 1;
};

class SelfAttention : public DecoderPart {
 public:
  SelfAttention(std::shared_ptr<const Architecture> architecture, const DecoderOptions& options,
                std::size_t layer)
      : DecoderPart(std::move(architecture), options), layer_(layer) {
    const Architecture& sizes = config();
    std::int64_t queries = sizes.heads * sizes.head_dim;
    std::int64_t keys = sizes.kv_heads * sizes.head_dim;
    q_ = add_part<Projection>("q_proj",
                              Projection::Shape{"q_proj", sizes.hidden_size, queries, sizes.qkv_bias});
    k_ = add_part<Projection>("k_proj", Projection::Shape{"k_proj", sizes.hidden_size, keys, sizes.qkv_bias},
                              q_);
    v_ = add_part<Projection>("v_proj", Projection::Shape{"v_proj", sizes.hidden_size, keys, sizes.qkv_bias},
                              q_);
    o_ = add_part<Projection>("o_proj",
                              Projection::Shape{"o_proj", queries, sizes.hidden_size, sizes.output_bias});
    if (config().query_key_norm == QueryKeyNorm::none) return;
    bool is_by_head = config().query_key_norm == QueryKeyNorm::each_head;
    q_norm_ = add_norm("q_norm", is_by_head ? sizes.head_dim : queries);
    k_norm_ = add_norm("k_norm", is_by_head ? sizes.head_dim : keys);
  }

  at::Tensor forward(const Activation& x, const PackedLayout& layout) {
    at::Tensor queries = encode(q_->forward(x), q_norm_, config().heads, layout);
    if (config().query_scale != 1) queries = queries * config().query_scale;
    at::Tensor keys = encode(k_->forward(x), k_norm_, config().kv_heads, layout);
    at::Tensor values = v_->forward(x).unflatten(1, {-1, config().head_dim});
    AttentionOptions options{config().windows[layer_], is_training() ? config().attention_dropout : 0,
                             config().attention_cap};
    return o_->forward(Activation::stored(layout.attend(queries, keys, values, options).flatten(1)));
  }

 private:
  // Normalizes and rotates queries or keys. `heads` counts those of all ranks.
  at::Tensor encode(at::Tensor x, const at::Tensor& norm, std::int64_t heads,
                    const PackedLayout& layout) const {
    std::int64_t head_dim = config().head_dim;
    if (config().query_key_norm == QueryKeyNorm::all_heads)
      x = RmsNorm::apply(
          x, norm,
          NormOptions{config().norm_epsilon, config().norm_offset, heads * head_dim, layout.tensor_group()});
    x = x.unflatten(1, {-1, head_dim});
    if (config().query_key_norm == QueryKeyNorm::each_head) x = RmsNorm::apply(x, norm, norm_options());
    return layout.rotate(x, config().rope_of_layer[layer_]);
  }

  std::size_t layer_;
  std::shared_ptr<Projection> q_, k_, v_, o_;
  at::Tensor q_norm_, k_norm_;
};

class FeedForward : public DecoderPart {
 public:
  FeedForward(std::shared_ptr<const Architecture> architecture, const DecoderOptions& options)
      : DecoderPart(std::move(architecture), options) {
    const Architecture& sizes = config();
    auto add = [&](const char* name, const char* in_mixtral, std::int64_t inputs, std::int64_t outputs,
                   const std::shared_ptr<Projection>& first) {
      std::string own = sizes.experts > 0 && config().has_mixtral_names ? in_mixtral : name;
      return add_part<Projection>(own, Projection::Shape{own, inputs, outputs, sizes.mlp_bias}, first);
    };
    gate_ = add("gate_proj", "w1", sizes.hidden_size, sizes.intermediate_size, nullptr);
    up_ = add("up_proj", "w3", sizes.hidden_size, sizes.intermediate_size, gate_);
    down_ = add("down_proj", "w2", sizes.intermediate_size, sizes.hidden_size, nullptr);
  }

  at::Tensor forward(const Activation& x) {
    auto combine = [uses_gelu = config().uses_gelu](const variable_list& parts) {
      return GatedUnit::apply(parts[0], parts[1], uses_gelu);
    };
    return down_->forward(Activation::recomputed({gate_->forward(x), up_->forward(x)}, combine));
  }

 private:
  std::shared_ptr<Projection> gate_, up_, down_;
};

// Jiang et al., 2024.
class SparseExperts : public DecoderPart {
 public:
  SparseExperts(std::shared_ptr<const Architecture> architecture, const DecoderOptions& options)
      : DecoderPart(std::move(architecture), options),
        router_(add_part("gate")->add_weight("weight", {config().experts, config().hidden_size})) {
    auto list = add_part("experts");
    for (std::int64_t i = 0; i < config().experts; ++i)
      experts_.push_back(list->add_part<FeedForward>(std::to_string(i)));
  }

  // Also returns the balancing loss, if the layout computes it.
  std::tuple<at::Tensor, at::Tensor> forward(const Activation& x, const PackedLayout& layout) {
    train::Routing routing = train::route_top_k(product(x, router_), config().experts_per_token);
    if (!config().normalizes_routing) routing.weights = routing.probabilities.gather(1, routing.choices);
    at::Tensor imbalance = layout.balancing_loss(routing);
    auto expert = [&](std::int64_t index, const at::Tensor& rows) {
      return experts_[static_cast<std::size_t>(index)]->forward(Activation::stored(rows));
    };
    return {train::apply_experts(layout.expert_group(), x.value, routing, expert), imbalance};
  }

 private:
  at::Tensor router_;
  std::vector<std::shared_ptr<FeedForward>> experts_;
};

class DecoderLayer : public DecoderPart {
 public:
  DecoderLayer(std::shared_ptr<const Architecture> architecture, const DecoderOptions& options,
               std::size_t layer)
      : DecoderPart(std::move(architecture), options) {
    bool has_before = config().sublayer_norm != SublayerNorm::after;
    bool has_after = config().sublayer_norm != SublayerNorm::before;
    auto norm_if = [&](bool exists, const char* name) {
      return exists ? add_norm(name, config().hidden_size) : at::Tensor();
    };
    first_norms_.before = norm_if(has_before, "input_layernorm");
    attention_ = add_part<SelfAttention>("self_attn", layer);
    first_norms_.after = norm_if(has_after, "post_attention_layernorm");
    second_norms_.before =
        norm_if(has_before, has_after ? "pre_feedforward_layernorm" : "post_attention_layernorm");
    if (config().experts > 0)
      experts_ = add_part<SparseExperts>(config().has_mixtral_names ? "block_sparse_moe" : "mlp");
    else
      dense_ = add_part<FeedForward>("mlp");
    second_norms_.after = norm_if(has_after, "post_feedforward_layernorm");
  }

  // Returns the hidden states and the balancing loss, which may be undefined.
  std::tuple<at::Tensor, at::Tensor> forward(const at::Tensor& x,
                                             const std::shared_ptr<const PackedLayout>& layout) {
    WithoutAutocast explicit_types;
    at::Tensor attended =
        leave(x, attention_->forward(enter(x, first_norms_, layout), *layout), first_norms_, *layout);
    Activation input = enter(attended, second_norms_, layout);
    auto [output, imbalance] =
        dense_ ? std::tuple(dense_->forward(input), at::Tensor()) : experts_->forward(input, *layout);
    return {leave(attended, output, second_norms_, *layout), imbalance};
  }

 private:
  struct Norms {
    at::Tensor before, after;  // Either may be undefined.
  };

  // Only this rank's part of the residual stream is stored. The backward pass normalizes and gathers it
  // again.
  Activation enter(const at::Tensor& x, const Norms& norms,
                   const std::shared_ptr<const PackedLayout>& layout) const {
    return Activation::recomputed(
        {x, norms.before}, [layout, options = norm_options()](const variable_list& sources) {
          return layout->enter_sublayer(sources[1].defined() ? RmsNorm::apply(sources[0], sources[1], options)
                                                             : sources[0]);
        });
  }

  at::Tensor leave(const at::Tensor& x, const at::Tensor& output, const Norms& norms,
                   const PackedLayout& layout) const {
    at::Tensor change = layout.leave_sublayer(output);
    if (norms.after.defined()) change = RmsNorm::apply(change, norms.after, norm_options());
    return x.add(change, config().residual_scale);
  }

  Norms first_norms_, second_norms_;
  std::shared_ptr<SelfAttention> attention_;
  std::shared_ptr<FeedForward> dense_;
  std::shared_ptr<SparseExperts> experts_;
};

}  // namespace detail
}  // namespace troupe::finetune
