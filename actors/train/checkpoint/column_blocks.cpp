#include "actors/train/checkpoint/column_blocks.h"

#include <algorithm>

namespace troupe::train {

Tensor ColumnBlocks::read_row_major(const ReadElements& blocked, std::int64_t offset,
                                    std::int64_t count) const {
  std::int64_t columns = bounds.back();
  std::int64_t first_row = offset / columns;
  std::int64_t height = (offset + count - 1) / columns - first_row + 1;
  Tensor matrix;
  for (std::size_t block = 0; block + 1 < bounds.size(); ++block) {
    std::int64_t width = bounds[block + 1] - bounds[block];
    Tensor part = blocked(rows * bounds[block] + first_row * width, height * width).reshape({height, width});
    if (!matrix.defined()) matrix = Tensor::empty(part.dtype(), {height, columns});
    matrix.slice(1, bounds[block], bounds[block + 1]).copy_from(part);
  }
  return matrix.reshape({-1}).slice(0, offset % columns, offset % columns + count);
}

Tensor ColumnBlocks::read_blocked(const ReadElements& row_major, std::int64_t offset,
                                  std::int64_t count) const {
  auto end = std::ranges::upper_bound(bounds, offset / rows);
  std::int64_t begin = *std::prev(end);
  std::int64_t width = *end - begin;
  std::int64_t within = offset - rows * begin;
  std::int64_t first_row = within / width;
  std::int64_t height = (within + count - 1) / width - first_row + 1;
  Tensor matrix =
      row_major(first_row * bounds.back(), height * bounds.back()).reshape({height, bounds.back()});
  return matrix.slice(1, begin, *end)
      .contiguous()
      .reshape({-1})
      .slice(0, within % width, within % width + count);
}

}  // namespace troupe::train
