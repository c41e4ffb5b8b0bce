// A decoder-only language model of the Llama family: Llama 2 and 3, Mistral, Mixtral, Qwen 2 and SmolLM2.
//
//   troupe::finetune::Decoder decoder(troupe::finetune::DecoderConfig::load(directory));
//   decoder.load_weights(directory);
//   at::Tensor logits = decoder.logits(decoder.forward(tokens, {5, 3}));  // Two documents of 5 and 3 tokens.
//
// The input is a packed sequence: documents follow each other without padding, and attend only to themselves.
// The layers are blocks (<troupe/torch_block.h>). There is no key-value cache; engines serve trained models.
//
// Requires libtorch 2.5 or later. Link troupe::finetune and troupe::torch. Owner: the caller. Thread: one at
// a time. Errors: InvalidArgument, NotFound, and those of libtorch.
#pragma once

#include <algorithm>
#include <memory>
#include <numeric>
#include <string>
#include <vector>

#include "troupe/torch.h"
#include "troupe/torch_block.h"
#include "troupe/torch_decoder/layers.h"

namespace troupe::finetune {

class Decoder : public detail::DecoderPart {
 public:
  explicit Decoder(const DecoderConfig& config, const DecoderOptions& options = {})
      : DecoderPart(config, options), config_(config) {
    auto body = register_module("model", std::make_shared<DecoderPart>(config, options));
    embedding_ = body->add_weight_module("embed_tokens", {config.vocab_size, config.hidden_size});
    if (options.has_random_weights && config.pad_token >= 0) embedding_.detach()[config.pad_token].zero_();
    auto list = body->register_module("layers", std::make_shared<torch::nn::Module>());
    for (std::int64_t window : config.windows) {
      auto make = [config, options, window] {
        return std::make_shared<detail::DecoderLayer>(config, options, window);
      };
      auto layer = options.has_random_weights ? train::deferred_block(make) : make();
      layers_.push_back(list->register_module(std::to_string(layers_.size()), layer));
    }
    norm_ = body->add_weight_module("norm", {config.hidden_size}, 1);
    head_ = config.ties_embeddings ? embedding_
                                   : add_weight_module("lm_head", {config.vocab_size, config.hidden_size});
  }

  const DecoderConfig& config() const { return config_; }
  // A TorchModel passes each of them to add_block().
  const std::vector<std::shared_ptr<detail::DecoderLayer>>& layers() const { return layers_; }

  // The weights outside of the layers. With tied embeddings, the first two are the same tensor.
  const at::Tensor& embedding() const { return embedding_; }
  const at::Tensor& head() const { return head_; }
  const at::Tensor& final_norm() const { return norm_; }

  // Loads all weights except the adapters into this process. A training uses Trainer::initial_weights()
  // instead.
  void load_weights(const std::string& directory) {
    auto parameters = named_parameters();
    std::vector<std::string> names = parameters.keys();
    std::erase_if(names, [](const std::string& name) { return name.find(".lora_") != std::string::npos; });
    read_weights(directory, names, [&](const std::string& name, const Tensor& values) {
      const at::Tensor& parameter = parameters[name];
      at::Tensor stored = to_torch(values);
      if (stored.sizes() != parameter.sizes())
        train::detail::reject(c10::str(name, " must have the shape ", parameter.sizes(), ", got ",
                                       stored.sizes(), " in ", directory));
      parameter.set_data(stored.to(parameter.device(), parameter.scalar_type(), false, true));
    });
  }

  // Takes int64 tokens of the shape [tokens], and the length of each document. Returns the final hidden
  // states, [tokens, hidden_size].
  at::Tensor forward(const at::Tensor& tokens, const std::vector<std::int64_t>& lengths) {
    if (tokens.dim() != 1)
      train::detail::reject(c10::str("the tokens must be a vector, got the shape ", tokens.sizes()));
    check_lengths(lengths, tokens.size(0));
    detail::WithoutAutocast explicit_types;
    at::Tensor x = at::embedding(embedding_, tokens.to(embedding_.device()), config_.pad_token);
    auto layout = std::make_shared<const detail::PackedLayout>(lengths, config_, x.options());
    for (const auto& layer : layers_) x = std::get<0>(train::run_block(layer, x, layout));
    return normalize(x);
  }

  // The first and the last step of forward().
  void check_lengths(const std::vector<std::int64_t>& lengths, std::int64_t tokens) const {
    auto is_valid = [&](std::int64_t length) { return length >= 1 && length <= config_.max_positions; };
    if (lengths.empty() || !std::ranges::all_of(lengths, is_valid) ||
        std::reduce(lengths.begin(), lengths.end()) != tokens)
      train::detail::reject(c10::str("the lengths must be from 1 to ", config_.max_positions,
                                     " and add up to the ", tokens, " tokens, got ",
                                     at::IntArrayRef(lengths)));
  }
  at::Tensor normalize(const at::Tensor& x) const {
    return detail::RmsNorm::apply(x, norm_, config_.norm_epsilon);
  }

  // Returns [tokens, vocab_size].
  at::Tensor logits(const at::Tensor& hidden) const {
    detail::WithoutAutocast explicit_types;
    return detail::product(hidden, head_);
  }

  // Returns the sum of the cross entropies of one int64 target for each hidden state. It never holds all
  // logits.
  at::Tensor loss(const at::Tensor& hidden, const at::Tensor& targets) const {
    return detail::cross_entropy(hidden, head_, targets.to(hidden.device()), {{}, config_.vocab_size});
  }

 private:
  DecoderConfig config_;
  at::Tensor embedding_, norm_, head_;
  std::vector<std::shared_ptr<detail::DecoderLayer>> layers_;
};

}  // namespace troupe::finetune
