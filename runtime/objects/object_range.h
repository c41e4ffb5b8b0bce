// A range of an object's bytes, and the limits of one request for such ranges.
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/objects/object_id.h"

namespace troupe {

struct ObjectRange {
  static constexpr std::size_t kMaxPerRequest = 256;
  static constexpr std::uint64_t kMaxRequestBytes = 256 << 10;

  ObjectId id;
  std::uint64_t offset = 0, size = 0;
};

}  // namespace troupe
