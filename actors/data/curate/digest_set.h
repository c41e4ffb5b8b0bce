// A set of digests that can be larger than memory.
//
// The caller owns it. Thread: one at a time. Errors: Failure if memory or disk space runs out.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "actors/data/base/mapped_buffer.h"

namespace troupe::data {

class DigestSet {
 public:
  using Digest = std::array<std::uint64_t, 2>;

  bool add(const Digest& digest);                      // Returns false if it was already present.
  std::uint64_t second_of(std::uint64_t first) const;  // Returns 0 if no digest has this first half.
  std::size_t size() const { return size_; }

 private:
  void grow();
  template <class F>
  Digest& find_slot(std::uint64_t first, F matches) const;  // Returns the matching slot, or a free one.

  MappedBuffer buffer_;  // A power of two of slots, at most half full. A slot of zeros is free.
  std::size_t size_ = 0;
};

}  // namespace troupe::data
