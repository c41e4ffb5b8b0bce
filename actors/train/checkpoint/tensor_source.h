// Stored tensors from which a rank reads only the elements that it needs.
//
// Thread: one at a time. Errors: Failure if the storage is unreadable or corrupt.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <map>
#include <string>
#include <vector>

#include "actors/train/checkpoint/chunk.h"
#include "actors/train/checkpoint/column_blocks.h"
#include "troupe/detail/train_engine.h"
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

  // Returns whether two tensors have the same shape, and are bitwise identical after conversion to `dtype`.
  bool are_equal(const std::string& first, const std::string& second, DType dtype) {
    constexpr auto kStride = static_cast<std::int64_t>(kChunk);
    if (shapes().at(first) != shapes().at(second)) return false;
    std::int64_t size = detail::element_count(shapes().at(first));
    for (std::int64_t offset = 0; offset < size; offset += kStride) {
      Tensor left = read(first, offset, std::min(kStride, size - offset)).to(dtype);
      Tensor right = read(second, offset, left.numel()).to(dtype);
      if (std::memcmp(left.data(), right.data(), left.nbytes()) != 0) return false;
    }
    return true;
  }
};

}  // namespace troupe::train
