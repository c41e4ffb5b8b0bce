// Stored tensors from which a rank reads only the elements that it needs.
//
// Thread: one at a time. Errors: Failure if the storage is unreadable or corrupt.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actors/train/checkpoint/column_blocks.h"
#include "troupe/tensor.h"

namespace troupe::train {

class TensorSource {
 public:
  using Shapes = std::map<std::string, std::vector<std::int64_t>>;

  TensorSource() = default;
  TensorSource(const TensorSource&) = delete;
  TensorSource& operator=(const TensorSource&) = delete;
  virtual ~TensorSource() = default;

  virtual const Shapes& shapes() const = 0;
  // Returns consecutive elements as a CPU vector in the stored type.
  virtual Tensor read(const std::string& name, std::int64_t offset, std::int64_t count) = 0;
  // The same in the order of these column blocks, or in row-major order if there are none.
  virtual Tensor read_in_blocks(const std::string& name, const std::vector<std::int64_t>& column_bounds,
                                std::int64_t offset, std::int64_t count) {
    if (column_bounds.empty()) return read(name, offset, count);
    auto row_major = [&](std::int64_t first, std::int64_t size) { return read(name, first, size); };
    return ColumnBlocks{shapes().at(name).front(), column_bounds}.read_blocked(row_major, offset, count);
  }
};

}  // namespace troupe::train
