// The place of an object's bytes in a file of the node: the arena, the overflow file or a spilled object's.
//
// A value. Any thread may read and write the bytes; the last copy is dropped on the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "core/base/error.h"

namespace troupe {

struct ObjectRegion {
  Result<void> read(std::uint64_t from, std::span<std::byte> to) const;
  Result<void> write(std::uint64_t at, std::span<const std::byte> from) const;

  std::byte* bytes = nullptr;  // It is null unless the region is in the arena.
  std::uint64_t offset = 0, size = 0;
  int file = -1;
  std::uint32_t slot = 0;  // Of a pinned object.
  std::shared_ptr<void> pin = {};
};

}  // namespace troupe
