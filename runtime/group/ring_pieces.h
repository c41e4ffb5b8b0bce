// Splits the blocks of a ring algorithm (ring.h) into ordered chunks, so that one is transferred while
// another is reduced. These are plain values, which any thread may use.
#pragma once

#include <algorithm>

#include "runtime/group/ring.h"

namespace troupe {

struct Pieces {
  // Large enough to amortize the cost of a message, and small enough to stay in the cache during reduction.
  static constexpr std::size_t kLargest = 256 << 10;

  const Ring& ring;
  std::size_t per_block;  // At least 2, so that transfer and reduction overlap.
  std::size_t piece;      // bytes

  explicit Pieces(const Ring& r, std::size_t largest_piece = kLargest) : ring(r) {
    std::size_t largest = 0;
    for (std::size_t i = 0; i + 1 < r.bounds.size(); ++i)
      largest = std::max(largest, r.bounds[i + 1] - r.bounds[i]);
    // Multiples of 64 bytes hold whole elements of every type.
    piece = std::min(largest_piece, ((largest + 1) / 2 + 63) / 64 * 64);
    piece = std::max<std::size_t>(piece, 64);
    per_block = std::max<std::size_t>((largest + piece - 1) / piece, 2);
  }
  std::size_t count() const { return per_block * static_cast<std::size_t>(ring.size - 1); }

  struct Span {
    std::size_t at, bytes;
  };
  // Returns a chunk of step i / per_block, if blocks are passed in descending order from `first`.
  Span at(std::size_t i, int first) const {
    int step = static_cast<int>(i / per_block);
    auto block = static_cast<std::size_t>(((first - step) % ring.size + ring.size) % ring.size);
    std::size_t begin = std::min(ring.bounds[block] + (i % per_block) * piece, ring.bounds[block + 1]);
    return {begin, std::min(piece, ring.bounds[block + 1] - begin)};
  }
};

}  // namespace troupe
