// A range of the arena into which a process may write an object. It is a plain value.
#pragma once

#include <cstdint>

namespace troupe {

struct UnsealedBuffer {
  std::uint32_t slot = 0;
  std::uint64_t offset = 0, size = 0;
  bool touched = false;
};

}  // namespace troupe
