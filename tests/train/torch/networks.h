// The networks of torch_trainee. networks.py has the same networks for PyTorch.
#pragma once

#include <troupe/torch_model.h>

#include <memory>
#include <string>
#include <tuple>
#include <vector>

namespace troupe::test {

namespace nn = torch::nn;

inline constexpr std::int64_t kSamples = 100, kFeatures = 6, kWidth = 24, kClasses = 4, kLength = 8,
                              kVocabulary = 23, kExperts = 6;

inline nn::Linear linear_without_bias(std::int64_t in, std::int64_t out) {
  return nn::Linear(nn::LinearOptions(in, out).bias(false));
}

// Returns the new hidden state and an auxiliary loss, which may be undefined.
struct Layer : nn::Module {
  using Output = std::tuple<torch::Tensor, torch::Tensor>;
  virtual Output forward(const torch::Tensor& x, double dropout) = 0;
};

struct DenseLayer : Layer {
  Output forward(const torch::Tensor& x, double dropout) override {
    return {x + torch::dropout(torch::tanh(linear(x)), dropout, is_training()), {}};
  }
  nn::Linear linear = register_module("linear", nn::Linear(kWidth, kWidth));
};

struct NormLayer : Layer {
  Output forward(const torch::Tensor& x, double /*dropout*/) override {
    return {torch::tanh(norm(linear(x))), {}};
  }
  nn::Linear linear = register_module("linear", linear_without_bias(kWidth, kWidth));
  nn::BatchNorm1d norm = register_module("norm", nn::BatchNorm1d(kWidth));
};

struct AttentionLayer : Layer {
  Output forward(const torch::Tensor& x, double /*dropout*/) override {
    auto parts = qkv(norm(x)).chunk(3, -1);
    auto scores = parts[0].matmul(parts[1].transpose(1, 2)) / 5 + mask;
    auto attended = x + scores.softmax(-1).matmul(parts[2]);
    return {attended + down(torch::tanh(up(attended))), {}};
  }
  nn::LayerNorm norm = register_module("norm", nn::LayerNorm(nn::LayerNormOptions({kWidth})));
  nn::Linear qkv = register_module("qkv", linear_without_bias(kWidth, 3 * kWidth));
  nn::Linear up = register_module("up", nn::Linear(kWidth, 31));
  nn::Linear down = register_module("down", nn::Linear(31, kWidth));
  torch::Tensor mask = register_buffer("mask", torch::full({kLength, kLength}, -INFINITY).triu(1));
};

// An expert without rows gets no gradient, and the last expert never has rows.
struct ExpertLayer : Layer {
  ExpertLayer() {
    for (std::int64_t i = 0; i < kExperts; ++i)
      experts.push_back(register_module("expert" + std::to_string(i), nn::Linear(kWidth, kWidth)));
  }
  Output forward(const torch::Tensor& x, double /*dropout*/) override {
    auto gates = router(x).softmax(-1);
    auto choice = gates.narrow(1, 0, kExperts - 1).argmax(1);
    auto result = x;
    for (std::int64_t i = 0; i < kExperts; ++i) {
      auto rows = choice.eq(i).nonzero().flatten();
      if (rows.numel() == 0) continue;
      auto output = experts[static_cast<std::size_t>(i)](x.index_select(0, rows)) *
                    gates.index_select(0, rows).narrow(1, i, 1);
      result = result.index_add(0, rows, torch::tanh(output).to(x.dtype()));
    }
    return {result, 0.1 * gates.square().sum()};
  }
  nn::Linear router = register_module("router", nn::Linear(kWidth, kExperts));
  std::vector<nn::Linear> experts;
};

struct Network : nn::Module {
  // `kind` is mlp, batchnorm, transformer or moe.
  Network(const std::string& kind, bool defers) : is_language_model(kind == "transformer") {
    if (is_language_model) {
      embedding = register_module("embedding", nn::Embedding(kVocabulary, kWidth));
    } else {
      stem = register_module("stem", nn::Linear(kFeatures, kWidth));
    }
    for (int i = 0; i < 3; ++i) {
      auto factory = [kind, i] { return make_layer(kind, i); };
      layers.push_back(
          register_module("layer" + std::to_string(i), defers ? train::deferred_block(factory) : factory()));
    }
    head = register_module("head", linear_without_bias(kWidth, is_language_model ? kVocabulary : kClasses));
    if (is_language_model) head->weight.set_data(embedding->weight);
    if (kind == "mlp") spare = register_parameter("spare", torch::ones({3}));
    if (kind == "batchnorm") center = register_buffer("center", torch::zeros({kFeatures}));
  }

  // The first layer is a frozen backbone.
  static std::shared_ptr<Layer> make_layer(const std::string& kind, int index) {
    if (kind == "transformer") return std::make_shared<AttentionLayer>();
    if (kind == "moe") return std::make_shared<ExpertLayer>();
    std::shared_ptr<Layer> layer = kind == "mlp" ? std::shared_ptr<Layer>(std::make_shared<DenseLayer>())
                                                 : std::make_shared<NormLayer>();
    if (index > 0) return layer;
    for (torch::Tensor& parameter : layer->parameters()) parameter.requires_grad_(false);
    layer->eval();
    return layer;
  }

  // Returns the sum of the losses. A target of -100 is padding.
  torch::Tensor loss(torch::Tensor x, const torch::Tensor& targets) {
    if (center.defined() && is_training()) center.lerp_(x.mean(0), 0.1);
    if (center.defined()) x = x - center;
    x = is_language_model ? embedding(x) : stem(x);
    std::vector<torch::Tensor> terms;
    for (std::size_t index : order) {
      torch::Tensor auxiliary;
      std::tie(x, auxiliary) = train::run_block(layers[index], x, dropout);
      if (auxiliary.defined()) terms.push_back(auxiliary);
    }
    torch::Tensor sum = torch::cross_entropy_loss(head(x).flatten(0, -2).to(torch::kFloat), targets.flatten(),
                                                  {}, torch::Reduction::Sum);
    for (const torch::Tensor& term : terms) sum = sum + term;
    return sum;
  }

  // Returns the inputs and the targets.
  std::vector<torch::Tensor> data(const torch::Tensor& samples) const {
    auto rows = samples.unsqueeze(1);
    if (!is_language_model) {
      auto features =
          torch::sin((rows * 7 + 1).to(torch::kDouble) * (torch::arange(kFeatures) + 1)).to(torch::kFloat) *
          2;
      return {features, features.narrow(1, 0, kClasses).argmax(1)};
    }
    auto places = torch::arange(kLength + 1);
    auto tokens = (rows * 5 + places * (rows % 3 + 1)) % kVocabulary;
    auto targets =
        tokens.narrow(1, 1, kLength).masked_fill(places.narrow(0, 0, kLength) > rows % kLength, -100);
    return {tokens.narrow(1, 0, kLength).contiguous(), targets};
  }

  bool is_language_model;
  double dropout = 0;
  std::vector<std::size_t> order = {0, 1, 2};
  nn::Embedding embedding{nullptr};
  nn::Linear stem{nullptr}, head{nullptr};
  std::vector<std::shared_ptr<Layer>> layers;
  torch::Tensor spare, center;
};

}  // namespace troupe::test
