// The matrix product of a dense layer, with one implementation for each instruction set. All add in the same
// order, but those with fused multiply-add round once less.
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
  const float* weights;  // Grouped by panel, and then by input.
  const float* biases;   // Padded to complete panels.
  float* to;
  float min;  // The lower bound of the results, which makes ReLU almost free.
};

struct Multiplier {
  const char* name;
  std::size_t tile_rows;  // The maximum number of rows in a tile.
  void (*multiply)(const Product&);
};

// Returns the implementations that this CPU supports, the fastest first.
std::span<const Multiplier> multipliers();

}  // namespace troupe::serve
