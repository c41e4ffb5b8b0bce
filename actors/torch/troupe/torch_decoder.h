// A decoder-only language model with any of the architectures of <troupe/architecture.h>.
//
//   troupe::finetune::Decoder decoder(troupe::finetune::Architecture::load(directory));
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
#include "troupe/torch_decoder/vocabulary.h"

namespace troupe::finetune {

class Decoder : public detail::DecoderPart {
 public:
  explicit Decoder(const Architecture& architecture, const DecoderOptions& options = {})
      : DecoderPart(std::make_shared<const Architecture>(architecture), options) {
    auto body = add_part("model");
    embedding_ = add_token_matrix(*body, "embed_tokens");
    if (options.has_random_weights && config().pad_token >= 0)
      embedding().detach()[config().pad_token].zero_();
    auto list = body->add_part("layers");
    for (std::size_t index = 0; index < config().windows.size(); ++index) {
      auto make = [shared = architecture_, options, index] {
        return std::make_shared<detail::DecoderLayer>(shared, options, index);
      };
      layers_.push_back(list->register_module(
          std::to_string(index), options.has_random_weights ? train::deferred_block(make) : make()));
    }
    norm_ = body->add_norm("norm", config().hidden_size);
    head_ = config().ties_embeddings ? embedding_ : add_token_matrix(*this, "lm_head");
  }

  const Architecture& config() const { return DecoderPart::config(); }
  // A TorchModel passes each of them to add_block().
  const std::vector<std::shared_ptr<detail::DecoderLayer>>& layers() const { return layers_; }

  // The weights outside of the layers. With tied embeddings, the first two are the same tensor.
  const at::Tensor& embedding() const { return embedding_.weight; }
  const at::Tensor& head() const { return head_.weight; }
  const at::Tensor& final_norm() const { return norm_; }
  // For ParallelDecoder.
  const detail::TokenMatrix& embedding_matrix() const { return embedding_; }
  const detail::TokenMatrix& head_matrix() const { return head_; }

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
    at::Tensor x = vocabulary().embed(embedding_, tokens.to(embedding().device()));
    auto layout = std::make_shared<const detail::PackedLayout>(lengths, config().ropes, x.options());
    for (const auto& layer : layers_) x = std::get<0>(train::run_block(layer, x, layout));
    return normalize(x);
  }

  // The first and the last step of forward().
  void check_lengths(const std::vector<std::int64_t>& lengths, std::int64_t tokens) const {
    auto is_valid = [&](std::int64_t length) { return length >= 1 && length <= config().max_positions; };
    if (lengths.empty() || !std::ranges::all_of(lengths, is_valid) ||
        std::reduce(lengths.begin(), lengths.end()) != tokens)
      train::detail::reject(c10::str("the lengths must be from 1 to ", config().max_positions,
                                     " and add up to the ", tokens, " tokens, got ",
                                     at::IntArrayRef(lengths)));
  }
  at::Tensor normalize(const at::Tensor& x) const { return detail::RmsNorm::apply(x, norm_, norm_options()); }

  // Returns [tokens, vocab_size].
  at::Tensor logits(const at::Tensor& hidden) const {
    detail::WithoutAutocast explicit_types;
    return vocabulary().logits(head_, hidden);
  }

  // Returns the sum of the cross entropies of one int64 target for each hidden state. It never holds all
  // logits.
  at::Tensor loss(const at::Tensor& hidden, const at::Tensor& targets) const {
    return vocabulary().cross_entropy(head_, hidden, targets.to(hidden.device()));
  }

 private:
  detail::Vocabulary vocabulary() const { return {config(), {}}; }

  detail::TokenMatrix add_token_matrix(DecoderPart& parent, const std::string& name) {
    auto part = parent.add_part(name);
    detail::TokenMatrix matrix{part->add_weight("weight", {config().vocab_size, config().hidden_size}), {}};
    if (std::int64_t count = std::ssize(config().trained_tokens); count > 0)
      matrix.trained_rows = part->register_parameter(
          "trained_rows", at::zeros({count, config().hidden_size}, at::kFloat).to(options_.device));
    return matrix;
  }

  detail::TokenMatrix embedding_, head_;
  at::Tensor norm_;
  std::vector<std::shared_ptr<detail::DecoderLayer>> layers_;
};

}  // namespace troupe::finetune
