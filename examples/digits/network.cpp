#include "network.h"

#include <troupe/serve.h>

#include <algorithm>
#include <cmath>
#include <random>

namespace digits {
namespace {

constexpr std::size_t kHidden = 64;

// Uniform in ±sqrt(6 / (inputs + outputs)) (Glorot and Bengio 2010).
troupe::Tensor weights(std::mt19937& random, std::size_t inputs, std::size_t outputs) {
  std::vector<float> all(inputs * outputs);
  float limit = std::sqrt(6.0f / static_cast<float>(inputs + outputs));
  for (float& one : all) one = (static_cast<float>(random() >> 8) / static_cast<float>(1 << 23) - 1) * limit;
  return troupe::Tensor::from(std::move(all),
                              {static_cast<std::int64_t>(inputs), static_cast<std::int64_t>(outputs)});
}

const float* numbers(const troupe::Tensor& tensor) { return tensor.span<const float>().data(); }

}  // namespace

Network::Network(const std::string& data, std::uint64_t seed)
    : training_(load_rows(data, 0, kTrainingRows)),
      test_(load_rows(data, kTrainingRows, row_count(data))),
      inner_biases_(troupe::Tensor::zeros(troupe::DType::f32, {kHidden})),
      outer_biases_(troupe::Tensor::zeros(troupe::DType::f32, {kClasses})) {
  std::mt19937 random(static_cast<unsigned>(seed));
  inner_ = weights(random, kInputs, kHidden);
  outer_ = weights(random, kHidden, kClasses);
}

std::vector<troupe::train::Parameter> Network::parameters() {
  return {
      {"inner", inner_}, {"inner_biases", inner_biases_}, {"outer", outer_}, {"outer_biases", outer_biases_}};
}

void Network::forward(const float* pixels, float* hidden, float* scores) const {
  const float *inner = numbers(inner_), *outer = numbers(outer_);
  std::copy_n(numbers(inner_biases_), kHidden, hidden);
  for (std::size_t i = 0; i < kInputs; ++i)
    for (std::size_t h = 0; h < kHidden; ++h) hidden[h] += pixels[i] * inner[i * kHidden + h];
  for (std::size_t h = 0; h < kHidden; ++h) hidden[h] = std::max(hidden[h], 0.0f);
  std::copy_n(numbers(outer_biases_), kClasses, scores);
  for (std::size_t h = 0; h < kHidden; ++h)
    for (std::size_t c = 0; c < kClasses; ++c) scores[c] += hidden[h] * outer[h * kClasses + c];
}

double Network::gradients(const troupe::train::Batch& batch, const std::vector<troupe::Tensor>& sums) {
  auto of = [&](std::size_t i) { return sums[i].span<float>().data(); };
  float *inner = of(0), *inner_biases = of(1), *outer = of(2), *outer_biases = of(3);
  const float* weights = numbers(outer_);
  float hidden[kHidden], scores[kClasses], back[kHidden];
  double loss = 0;
  for (std::uint64_t row : batch.samples) {
    const float* pixels = training_.pixels.data() + row * kInputs;
    forward(pixels, hidden, scores);
    // Softmax; the derivative of the loss by the scores is probability minus truth.
    float top = *std::max_element(scores, scores + kClasses), sum = 0;
    for (float& one : scores) sum += one = std::exp(one - top);
    for (float& one : scores) one /= sum;
    loss -= std::log(std::max(scores[training_.labels[row]], 1e-12f));
    scores[training_.labels[row]] -= 1;
    for (std::size_t h = 0; h < kHidden; ++h) {
      float slope = 0;
      for (std::size_t c = 0; c < kClasses; ++c) {
        slope += weights[h * kClasses + c] * scores[c];
        outer[h * kClasses + c] += hidden[h] * scores[c];
      }
      back[h] = hidden[h] > 0 ? slope : 0;
      inner_biases[h] += back[h];
    }
    for (std::size_t c = 0; c < kClasses; ++c) outer_biases[c] += scores[c];
    for (std::size_t i = 0; i < kInputs; ++i)
      for (std::size_t h = 0; h < kHidden; ++h) inner[i * kHidden + h] += pixels[i] * back[h];
  }
  return loss;
}

troupe::train::Metrics Network::evaluate() {
  float hidden[kHidden], scores[kClasses];
  double right = 0;
  for (std::size_t row = 0; row < test_.size(); ++row) {
    forward(test_.pixels.data() + row * kInputs, hidden, scores);
    right += std::max_element(scores, scores + kClasses) - scores == test_.labels[row];
  }
  return {{"accuracy", right / static_cast<double>(test_.size())}};
}

void save(const std::vector<troupe::train::Parameter>& parameters, const std::string& path) {
  auto of = [&](std::size_t i) {
    auto all = parameters[i].value.span<const float>();
    return std::vector<float>(all.begin(), all.end());
  };
  troupe::serve::DenseNetwork network;
  network.input = "pixels";
  network.output = "scores";
  network.layers = {{kInputs, kHidden, troupe::serve::Activation::relu, of(0), of(1)},
                    {kHidden, kClasses, troupe::serve::Activation::none, of(2), of(3)}};
  network.save(path);
}

}  // namespace digits
