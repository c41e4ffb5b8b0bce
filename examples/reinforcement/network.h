// A network with one hidden layer that estimates the value of each action.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <random>
#include <vector>

#include "cartpole.h"

struct Network {
  static constexpr std::size_t kHidden = 64;
  static constexpr std::size_t kStride =
      7;  // A hidden unit has four weights, a bias, and two output weights.

  static Network random(unsigned seed) {
    std::mt19937 generator(seed);
    Network network;
    for (std::size_t i = 0; i < network.weights.size(); ++i)
      network.weights[i] = std::normal_distribution(0.F, i % kStride < 5 ? 0.5F : 0.05F)(generator);
    return network;
  }

  std::array<float, 2> values(const Observation& state) const {
    std::array<float, 2> sums{};
    for (std::size_t at = 0; at < weights.size(); at += kStride) {
      float hidden = activation(at, state);
      sums = {sums[0] + weights[at + 5] * hidden, sums[1] + weights[at + 6] * hidden};
    }
    return sums;
  }
  int best_action(const Observation& state) const {
    auto [left, right] = values(state);
    return right > left ? 1 : 0;
  }

  // Adds `scale` times the gradient of one action's value.
  void add_gradient(const Observation& state, int action, float scale, std::vector<float>& gradient) const {
    for (std::size_t at = 0; at < weights.size(); at += kStride) {
      float hidden = activation(at, state);
      if (hidden == 0) continue;
      std::size_t output = at + 5 + static_cast<std::size_t>(action);
      gradient[output] += scale * hidden;
      for (std::size_t i = 0; i < 4; ++i) gradient[at + i] += scale * weights[output] * kScales[i] * state[i];
      gradient[at + 4] += scale * weights[output];
    }
  }

  float activation(std::size_t at, const Observation& state) const {
    float sum = weights[at + 4];
    for (std::size_t i = 0; i < 4; ++i) sum += weights[at + i] * kScales[i] * state[i];
    return std::max(sum, 0.F);
  }

  static constexpr Observation kScales{0.5F, 0.5F, 5.F, 0.5F};
  std::vector<float> weights = std::vector<float>(kHidden * kStride);
};
