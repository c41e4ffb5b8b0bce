// Converts between the row-major order of a matrix and its order in column blocks, in which each rank of a
// tensor-parallel group holds consecutive elements; see StateTensor::column_bounds. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "troupe/tensor.h"

namespace troupe::train {

// Returns consecutive elements as a CPU vector.
using ReadElements = std::function<Tensor(std::int64_t offset, std::int64_t count)>;

struct ColumnBlocks {
  std::int64_t rows = 0;
  std::vector<std::int64_t> bounds;

  // These read a range in one order from a source that has the other order. `count` must be positive.
  Tensor read_row_major(const ReadElements& blocked, std::int64_t offset, std::int64_t count) const;
  // The range must be within one block.
  Tensor read_blocked(const ReadElements& row_major, std::int64_t offset, std::int64_t count) const;
};

}  // namespace troupe::train
