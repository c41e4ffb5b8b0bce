// The products of a dense layer, once for each kind of processor. All kinds add in the same order; those that
// fuse multiplying and adding round once less.
//
// Pure; any thread.
#pragma once

#include <cstddef>
#include <span>

#include "actors/serve/model/dense_tiles.h"

namespace troupe::serve {

struct Product {
  const Tiles& tiles;
  std::size_t inputs, outputs;
  const float* weights;  // for each panel those of the first input, of the second, …
  const float* biases;   // padded to whole panels
  float* to;
  float min;  // of a result: ReLU costs next to nothing here
};

struct Multiplier {
  const char* name;
  std::size_t tile_rows;  // at most
  void (*multiply)(const Product&);
};

// Those that this processor can run, the fastest first.
std::span<const Multiplier> multipliers();

}  // namespace troupe::serve
