#include "actors/data/rows/batch_tensors.h"

#include <algorithm>
#include <cstring>

namespace troupe::data {

Batch batch_of(const RowList& rows, std::size_t from, std::size_t count) {
  Dims shape{static_cast<std::int64_t>(count), rows.length};
  Batch out{Tensor::empty(DType::i32, shape), Tensor::empty(DType::boolean, shape)};
  auto tokens = out.tokens.span<std::int32_t>();
  auto mask = out.mask.span<bool>();
  if (count > 0) std::memcpy(tokens.data(), &rows.tokens[from * rows.length], tokens.size_bytes());
  for (std::size_t row = 0; row < count; ++row) {
    bool* begin = &mask[row * rows.length];
    std::uint32_t used = std::min(rows.used[from + row], rows.length);
    std::memset(begin, 1, used);
    std::memset(begin + used, 0, rows.length - used);
  }
  return out;
}

}  // namespace troupe::data
