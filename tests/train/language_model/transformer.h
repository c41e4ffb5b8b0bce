// A decoder-only transformer (GPT-2, Radford et al. 2019) that is small enough to train on two cores.
#pragma once

#include <torch/torch.h>

#include <cmath>
#include <string>

namespace language_model {

namespace nn = torch::nn;

inline constexpr std::int64_t kTokens = 1024, kLength = 48, kWidth = 128, kHeads = 4, kLayers = 3;

struct LayerImpl : nn::Module {
  LayerImpl() {
    register_module("attention_norm", attention_norm);
    register_module("qkv", qkv);
    register_module("attention_out", attention_out);
    register_module("mlp_norm", mlp_norm);
    register_module("mlp_up", mlp_up);
    register_module("mlp_down", mlp_down);
    for (auto* projection : {&attention_out, &mlp_down})
      torch::nn::init::normal_((*projection)->weight, 0, 0.02 / std::sqrt(2.0 * kLayers));
  }

  torch::Tensor forward(const torch::Tensor& x) {
    std::int64_t rows = x.size(0), length = x.size(1);
    auto parts =
        qkv(attention_norm(x)).view({rows, length, 3, kHeads, kWidth / kHeads}).permute({2, 0, 3, 1, 4});
    auto scores = parts[0].matmul(parts[1].transpose(2, 3)) / std::sqrt(static_cast<double>(kWidth / kHeads));
    auto causal_mask = torch::ones({length, length}, x.options().dtype(torch::kBool)).triu(1);
    auto attended = scores.masked_fill(causal_mask, -1e9).softmax(3).matmul(parts[2]);
    auto y = x + attention_out(attended.transpose(1, 2).reshape({rows, length, kWidth}));
    return y + mlp_down(torch::gelu(mlp_up(mlp_norm(y))));
  }

  nn::LayerNorm attention_norm{nn::LayerNormOptions({kWidth})}, mlp_norm{nn::LayerNormOptions({kWidth})};
  nn::Linear qkv{kWidth, 3 * kWidth}, attention_out{kWidth, kWidth}, mlp_up{kWidth, 4 * kWidth},
      mlp_down{4 * kWidth, kWidth};
};
TORCH_MODULE(Layer);

struct TransformerImpl : nn::Module {
  TransformerImpl() {
    register_module("token_embedding", token_embedding);
    register_module("position_embedding", position_embedding);
    for (auto* one : {&token_embedding, &position_embedding})
      torch::nn::init::normal_((*one)->weight, 0, 0.02);
    for (std::int64_t i = 0; i < kLayers; ++i) layers->push_back(Layer());
    register_module("layers", layers);
    register_module("final_norm", final_norm);
  }

  // Takes i64 token ids of shape [rows, length]. Returns next-token logits of shape [rows, length, kTokens].
  torch::Tensor forward(const torch::Tensor& tokens) {
    auto x = token_embedding(tokens) + position_embedding(torch::arange(tokens.size(1), tokens.options()));
    for (auto& layer : *layers) x = layer->as<Layer>()->forward(x);
    return final_norm(x).matmul(token_embedding->weight.t());
  }

  nn::Embedding token_embedding{kTokens, kWidth}, position_embedding{kLength, kWidth};
  nn::ModuleList layers;
  nn::LayerNorm final_norm{nn::LayerNormOptions({kWidth})};
};
TORCH_MODULE(Transformer);

}  // namespace language_model
