// A multilayer perceptron with a configurable number of ReLU hidden layers, a softmax output and
// cross-entropy loss. It is trained by SGD with momentum, and is deterministic for a given seed.
#pragma once

#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "../digits/dataset.h"

namespace sweep_digits {

struct Shape {
  int layers = 1, width = 32;
  double lr = 0.1, momentum = 0;
  int batch_size = 16;
};

class Perceptron {
 public:
  Perceptron(const Shape& shape, std::uint64_t seed);
  void train(const digits::Rows& rows);  // trains for one epoch, in shuffled order
  double accuracy(const digits::Rows& rows);
  double loss(const digits::Rows& rows);     // returns the mean cross-entropy
  void save(const std::string& path) const;  // writes a file for `troupe model push`
  // A checkpoint holds the weights and their velocities. Both functions throw std::ios_base::failure.
  void save_checkpoint(const std::string& path) const;
  void load_checkpoint(const std::string& path);

 private:
  struct Layer {
    std::size_t inputs, outputs;
    std::vector<float> weights, bias;  // the weights have one row per output
    std::vector<float> weights_velocity, bias_velocity, weights_grad, bias_grad;
    std::vector<float> out, error;  // activations and their gradients for the current sample
  };
  const std::vector<float>& forward(const float* pixels);
  void backward(const float* pixels, std::uint8_t label);
  void step(std::size_t rows);

  Shape shape_;
  std::mt19937_64 random_;
  std::vector<Layer> layers_;
};

}  // namespace sweep_digits
