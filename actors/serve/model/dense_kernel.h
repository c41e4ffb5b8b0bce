// Multiplies rows with a layer's weights, with the widest instructions that the processor has.
//
// A row's result has the same bits whatever rows come with it. Any thread.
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
  // `count` rows of the layer's inputs; `to` has room for as many of its outputs.
  void compute(const float* rows, std::size_t count, float* to,
               const Multiplier& by = multipliers()[0]) const;

 private:
  struct alignas(64) CacheLine {
    float weights[kPanel];
  };
  std::size_t inputs_, outputs_;
  Activation activation_;
  bool is_finite_;                  // all weights are: zero times any of them is zero
  std::vector<CacheLine> weights_;  // for each 16 outputs those of the first input, of the second, …
  std::vector<float> biases_;       // padded to 16
};

}  // namespace troupe::serve
