// A decoder-only transformer (Radford and others 2019, GPT-2), small enough for two cores.
#pragma once

#include <torch/torch.h>

#include <cmath>
#include <string>

namespace language_model {

namespace nn = torch::nn;

inline constexpr std::int64_t kTokens = 1024, kLength = 48, kWidth = 128, kHeads = 4, kLayers = 3;

struct LayerImpl : nn::Module {
  LayerImpl() {
    register_module("before_look", before_look);
    register_module("look", look);
    register_module("join", join);
    register_module("before_think", before_think);
    register_module("widen", widen);
    register_module("narrow", narrow);
    for (auto* last : {&join, &narrow})
      torch::nn::init::normal_((*last)->weight, 0, 0.02 / std::sqrt(2.0 * kLayers));
  }

  torch::Tensor forward(const torch::Tensor& x) {
    std::int64_t rows = x.size(0), length = x.size(1);
    auto parts =
        look(before_look(x)).view({rows, length, 3, kHeads, kWidth / kHeads}).permute({2, 0, 3, 1, 4});
    auto scores = parts[0].matmul(parts[1].transpose(2, 3)) / std::sqrt(static_cast<double>(kWidth / kHeads));
    auto later = torch::ones({length, length}, x.options().dtype(torch::kBool)).triu(1);
    auto seen = scores.masked_fill(later, -1e9).softmax(3).matmul(parts[2]);
    auto y = x + join(seen.transpose(1, 2).reshape({rows, length, kWidth}));
    return y + narrow(torch::gelu(widen(before_think(y))));
  }

  nn::LayerNorm before_look{nn::LayerNormOptions({kWidth})}, before_think{nn::LayerNormOptions({kWidth})};
  nn::Linear look{kWidth, 3 * kWidth}, join{kWidth, kWidth}, widen{kWidth, 4 * kWidth},
      narrow{4 * kWidth, kWidth};
};
TORCH_MODULE(Layer);

struct TransformerImpl : nn::Module {
  TransformerImpl() {
    register_module("words", words);
    register_module("places", places);
    for (auto* one : {&words, &places}) torch::nn::init::normal_((*one)->weight, 0, 0.02);
    for (std::int64_t i = 0; i < kLayers; ++i) layers->push_back(Layer());
    register_module("layers", layers);
    register_module("last", last);
  }

  // Tokens as i64 [rows, length]; gives a score for each that may come next, [rows, length, kTokens].
  torch::Tensor forward(const torch::Tensor& tokens) {
    auto x = words(tokens) + places(torch::arange(tokens.size(1), tokens.options()));
    for (auto& layer : *layers) x = layer->as<Layer>()->forward(x);
    return last(x).matmul(words->weight.t());
  }

  nn::Embedding words{kTokens, kWidth}, places{kLength, kWidth};
  nn::ModuleList layers;
  nn::LayerNorm last{nn::LayerNormOptions({kWidth})};
};
TORCH_MODULE(Transformer);

}  // namespace language_model
