// The file of `troupe durable export`: a snapshot's image with its class, its origin and a checksum.
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "runtime/durable/block.h"

namespace troupe {

struct StateFile {
  std::string_view class_name;
  std::uint64_t origin = 0;  // Identifies the actor that exported it.
  std::span<const std::byte> image;
};

Bytes encode_state_file(const StateFile& state);
// The result points into `bytes`. Fails with invalid_argument, and a message that continues the file's name.
Result<StateFile> decode_state_file(std::span<const std::byte> bytes);

}  // namespace troupe
