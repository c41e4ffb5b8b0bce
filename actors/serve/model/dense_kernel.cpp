#include "actors/serve/model/dense_kernel.h"

#include <algorithm>
#include <cmath>

namespace troupe::serve {
namespace {

void activate(float* row, std::size_t size, Activation how) {
  switch (how) {
    case Activation::none:
    case Activation::relu:
      break;
    case Activation::tanh:
      for (std::size_t i = 0; i < size; ++i) row[i] = std::tanh(row[i]);
      break;
    case Activation::sigmoid:
      for (std::size_t i = 0; i < size; ++i) row[i] = 1 / (1 + std::exp(-row[i]));
      break;
    case Activation::softmax: {
      float top = *std::max_element(row, row + size), sum = 0;
      for (std::size_t i = 0; i < size; ++i) sum += row[i] = std::exp(row[i] - top);
      for (std::size_t i = 0; i < size; ++i) row[i] /= sum;
    }
  }
}

}  // namespace

PackedLayer::PackedLayer(const DenseLayer& layer)
    : inputs_(layer.inputs),
      outputs_(layer.outputs),
      activation_(layer.activation),
      is_finite_(std::all_of(layer.weights.begin(), layer.weights.end(),
                             [](float one) { return std::isfinite(one); })) {
  std::size_t panels = (outputs_ + kPanel - 1) / kPanel;
  weights_.resize(panels * inputs_);
  biases_.resize(panels * kPanel);
  std::copy(layer.biases.begin(), layer.biases.end(), biases_.begin());
  for (std::size_t i = 0; i < inputs_; ++i)
    for (std::size_t o = 0; o < outputs_; ++o)
      weights_[o / kPanel * inputs_ + i].weights[o % kPanel] = layer.weights[i * outputs_ + o];
}

void PackedLayer::compute(const float* rows, std::size_t count, float* to, const Multiplier& by) const {
  const std::size_t at_once = kMaxTiles * by.tile_rows;
  for (std::size_t row = 0; row < count; row += at_once) {
    Tiles tiles(rows + row * inputs_, std::min(at_once, count - row), inputs_, {by.tile_rows, !is_finite_});
    by.multiply({tiles, inputs_, outputs_, reinterpret_cast<const float*>(weights_.data()), biases_.data(),
                 to + row * outputs_, activation_ == Activation::relu ? 0 : -HUGE_VALF});
  }
  for (std::size_t row = 0; row < count; ++row) activate(to + row * outputs_, outputs_, activation_);
}

}  // namespace troupe::serve
