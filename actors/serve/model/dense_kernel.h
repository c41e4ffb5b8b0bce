// Multiplies rows by a layer's weights, with the widest vector instructions that the CPU supports.
//
// The result for a row is bitwise identical in any batch. Thread: any.
#pragma once

#include <cstddef>
#include <vector>

#include "actors/serve/model/dense_products.h"
#include "troupe/serve.h"

namespace troupe::serve {

class PackedLayer {
 public:
  explicit PackedLayer(const DenseLayer& layer);
  std::size_t outputs() const { return outputs_; }
  // `rows` has `count` rows of inputs. `to` must have space for as many rows of outputs.
  void compute(const float* rows, std::size_t count, float* to,
               const Multiplier& by = multipliers()[0]) const;

 private:
  struct alignas(64) CacheLine {
    float weights[kPanel];
  };
  std::size_t inputs_, outputs_;
  Activation activation_;
  bool is_finite_;                  // All weights are finite, so zero inputs can be skipped.
  std::vector<CacheLine> weights_;  // Grouped by panel of 16 outputs, and then by input.
  std::vector<float> biases_;       // Padded to a multiple of 16.
};

}  // namespace troupe::serve
