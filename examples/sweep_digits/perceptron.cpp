#include "perceptron.h"

#include <troupe/serve.h>

#include <algorithm>
#include <cmath>
#include <fstream>

namespace sweep_digits {
namespace {

double uniform(std::mt19937_64& random) { return static_cast<double>(random() >> 11) * 0x1p-53; }

}  // namespace

Perceptron::Perceptron(const Shape& shape, std::uint64_t seed) : shape_(shape), random_(seed) {
  std::size_t inputs = digits::kInputs;
  for (int i = 0; i <= shape.layers; ++i) {
    std::size_t outputs = i == shape.layers ? digits::kClasses : static_cast<std::size_t>(shape.width);
    Layer layer{inputs, outputs, {}, {}, {}, {}, {}, {}, {}, {}};
    double range = std::sqrt(6.0 / static_cast<double>(inputs + outputs));  // Glorot and Bengio 2010
    for (std::size_t n = 0; n < inputs * outputs; ++n)
      layer.weights.push_back(static_cast<float>((2 * uniform(random_) - 1) * range));
    layer.weights_velocity.resize(inputs * outputs);
    layer.weights_grad.resize(inputs * outputs);
    for (auto* one : {&layer.bias, &layer.bias_velocity, &layer.bias_grad, &layer.out, &layer.error})
      one->resize(outputs);
    layers_.push_back(std::move(layer));
    inputs = outputs;
  }
}

const std::vector<float>& Perceptron::forward(const float* pixels) {
  const float* in = pixels;
  for (Layer& layer : layers_) {
    bool is_last = &layer == &layers_.back();
    for (std::size_t o = 0; o < layer.outputs; ++o) {
      const float* weights = &layer.weights[o * layer.inputs];
      float sum = layer.bias[o];
      for (std::size_t i = 0; i < layer.inputs; ++i) sum += weights[i] * in[i];
      layer.out[o] = is_last ? sum : std::max(sum, 0.0F);
    }
    in = layer.out.data();
  }
  return layers_.back().out;
}

void Perceptron::backward(const float* pixels, std::uint8_t label) {
  Layer& last = layers_.back();
  float max_logit = *std::max_element(last.out.begin(), last.out.end()), sum = 0;
  for (std::size_t o = 0; o < last.outputs; ++o) sum += last.error[o] = std::exp(last.out[o] - max_logit);
  for (float& one : last.error) one /= sum;
  last.error[label] -= 1;
  for (std::size_t l = layers_.size(); l-- > 0;) {
    Layer& layer = layers_[l];
    const float* in = l == 0 ? pixels : layers_[l - 1].out.data();
    if (l > 0) std::fill(layers_[l - 1].error.begin(), layers_[l - 1].error.end(), 0.0F);
    for (std::size_t o = 0; o < layer.outputs; ++o) {
      float error = layer.error[o];
      if (error == 0) continue;
      float* grad = &layer.weights_grad[o * layer.inputs];
      for (std::size_t i = 0; i < layer.inputs; ++i) grad[i] += error * in[i];
      layer.bias_grad[o] += error;
      if (l == 0) continue;
      const float* weights = &layer.weights[o * layer.inputs];
      float* before = layers_[l - 1].error.data();
      for (std::size_t i = 0; i < layer.inputs; ++i) before[i] += error * weights[i];
    }
    if (l == 0) continue;
    Layer& before = layers_[l - 1];
    for (std::size_t i = 0; i < before.outputs; ++i)
      if (before.out[i] <= 0) before.error[i] = 0;
  }
}

void Perceptron::step(std::size_t rows) {
  auto lr = static_cast<float>(shape_.lr / static_cast<double>(rows)),
       momentum = static_cast<float>(shape_.momentum);
  auto move = [&](std::vector<float>& values, std::vector<float>& velocity, std::vector<float>& grad) {
    for (std::size_t i = 0; i < values.size(); ++i) {
      velocity[i] = momentum * velocity[i] - lr * grad[i];
      values[i] += velocity[i];
      grad[i] = 0;
    }
  };
  for (Layer& layer : layers_) {
    move(layer.weights, layer.weights_velocity, layer.weights_grad);
    move(layer.bias, layer.bias_velocity, layer.bias_grad);
  }
}

void Perceptron::train(const digits::Rows& rows) {
  std::vector<std::size_t> order(rows.size());
  for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
  for (std::size_t i = order.size(); i > 1; --i) std::swap(order[i - 1], order[random_() % i]);
  auto batch = static_cast<std::size_t>(shape_.batch_size);
  for (std::size_t at = 0; at < order.size(); at += batch) {
    std::size_t end = std::min(at + batch, order.size());
    for (std::size_t i = at; i < end; ++i) {
      const float* pixels = &rows.pixels[order[i] * digits::kInputs];
      forward(pixels);
      backward(pixels, rows.labels[order[i]]);
    }
    step(end - at);
  }
}

double Perceptron::accuracy(const digits::Rows& rows) {
  std::size_t correct = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto& out = forward(&rows.pixels[i * digits::kInputs]);
    correct += std::max_element(out.begin(), out.end()) - out.begin() == rows.labels[i] ? 1 : 0;
  }
  return static_cast<double>(correct) / static_cast<double>(rows.size());
}

double Perceptron::loss(const digits::Rows& rows) {
  double total = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const auto& logits = forward(&rows.pixels[i * digits::kInputs]);
    double max_logit = *std::max_element(logits.begin(), logits.end());
    double sum = 0;
    for (float logit : logits) sum += std::exp(logit - max_logit);
    total += std::log(sum) + max_logit - logits[rows.labels[i]];
  }
  return total / static_cast<double>(rows.size());
}

void Perceptron::save_checkpoint(const std::string& path) const {
  std::ofstream file(path, std::ios::binary);
  file.exceptions(std::ios::failbit | std::ios::badbit);
  for (const Layer& layer : layers_) {
    for (const auto* values : {&layer.weights, &layer.bias, &layer.weights_velocity, &layer.bias_velocity})
      file.write(reinterpret_cast<const char*>(values->data()),
                 static_cast<std::streamsize>(values->size() * sizeof(float)));
  }
  file.close();
}

void Perceptron::load_checkpoint(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  file.exceptions(std::ios::failbit | std::ios::badbit);
  for (Layer& layer : layers_) {
    for (auto* values : {&layer.weights, &layer.bias, &layer.weights_velocity, &layer.bias_velocity})
      file.read(reinterpret_cast<char*>(values->data()),
                static_cast<std::streamsize>(values->size() * sizeof(float)));
  }
}

void Perceptron::save(const std::string& path) const {
  using troupe::serve::Activation;
  troupe::serve::DenseNetwork network;
  network.input = "pixels";
  network.output = "scores";
  for (const Layer& layer : layers_) {
    bool is_last = &layer == &layers_.back();
    troupe::serve::DenseLayer out{
        layer.inputs, layer.outputs, is_last ? Activation::none : Activation::relu, {}, layer.bias};
    for (std::size_t i = 0; i < layer.inputs; ++i)
      for (std::size_t o = 0; o < layer.outputs; ++o)
        out.weights.push_back(layer.weights[o * layer.inputs + i]);
    network.layers.push_back(std::move(out));
  }
  network.save(path);
}

}  // namespace sweep_digits
