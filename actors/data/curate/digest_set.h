// A set of digests, of more than fit into memory.
//
// Owner: whoever fills it. Thread: one at a time. Errors: Failure (no memory, the disk is full).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "actors/data/base/mapped_buffer.h"

namespace troupe::data {

class DigestSet {
 public:
  using Digest = std::array<std::uint64_t, 2>;

  bool add(const Digest& digest);  // false: it was there
  std::uint64_t second_of(
      std::uint64_t first) const;  // half of a digest with this first half; 0: there is none
  std::size_t size() const { return size_; }

 private:
  void grow();
  template <class F>
  Digest& place_of(std::uint64_t first, F is_it) const;  // or a free one

  MappedBuffer buffer_;  // a power of two of places, at most half full; zeros: free, and no digest
  std::size_t size_ = 0;
};

}  // namespace troupe::data
