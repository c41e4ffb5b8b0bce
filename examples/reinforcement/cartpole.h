// The CartPole environment of Barto, Sutton and Anderson (1983), with the constants of Gymnasium.
#pragma once

#include <array>
#include <cmath>
#include <random>

using Observation = std::array<float, 4>;  // The cart's position and velocity, and those of the pole.

struct Transition {
  Observation before{}, after{};
  int action = 0;
  bool has_fallen = false;
};

class CartPole {
 public:
  static constexpr int kMaxSteps = 200;

  explicit CartPole(std::mt19937& random) {
    for (float& value : state_) value = std::uniform_real_distribution(-0.05F, 0.05F)(random);
  }
  const Observation& state() const { return state_; }

  // Action 0 pushes the cart to the left, and action 1 to the right.
  Transition step(int action) {
    constexpr float kGravity = 9.8F, kMass = 1.1F, kPoleMass = 0.1F, kHalfLength = 0.5F, kSeconds = 0.02F;
    Observation before = state_;
    auto [position, velocity, angle, spin] = before;
    float sine = std::sin(angle), cosine = std::cos(angle);
    float push = ((action == 1 ? 10.F : -10.F) + kPoleMass * kHalfLength * spin * spin * sine) / kMass;
    float turn =
        (kGravity * sine - cosine * push) / (kHalfLength * (4.F / 3 - kPoleMass * cosine * cosine / kMass));
    float acceleration = push - kPoleMass * kHalfLength * turn * cosine / kMass;
    state_ = {position + kSeconds * velocity, velocity + kSeconds * acceleration, angle + kSeconds * spin,
              spin + kSeconds * turn};
    return {before, state_, action, std::abs(state_[0]) > 2.4F || std::abs(state_[2]) > 0.2094F};
  }

 private:
  Observation state_{};
};
