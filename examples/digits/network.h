// A perceptron 64-64-10 that learns the digits: rectified hidden layer, softmax output, cross-entropy loss.
#pragma once

#include <troupe/train.h>

#include <string>
#include <vector>

#include "dataset.h"

namespace digits {

class Network : public troupe::train::Model {
 public:
  Network(const std::string& data, std::uint64_t seed);

  std::vector<troupe::train::Parameter> parameters() override;
  std::uint64_t samples() const override { return training_.size(); }
  double gradients(const troupe::train::Batch& batch, const std::vector<troupe::Tensor>& sums) override;
  troupe::train::Metrics evaluate() override;  // the accuracy on the test rows, 0…1

 private:
  void forward(const float* pixels, float* hidden, float* scores) const;

  Rows training_, test_;
  troupe::Tensor inner_, inner_biases_, outer_, outer_biases_;  // [64, 64], [64], [64, 10], [10]
};

// As a file that `troupe model push` takes.
void save(const std::vector<troupe::train::Parameter>& parameters, const std::string& path);

}  // namespace digits
