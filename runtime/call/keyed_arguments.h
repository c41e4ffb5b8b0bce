// The key of a call to a keyed service follows the call's arguments. It thus travels, is journaled and is
// converted with them, and the method's decoder ignores it. Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "core/codec/buffer.h"

namespace troupe {

inline constexpr std::size_t kMaxKeyBytes = 1024;

void append_key(Writer& arguments, std::string_view key);
std::optional<std::string_view> key_in(std::span<const std::byte> arguments);

// Stored states depend on the result, so it must be the same in every release.
std::uint16_t partition_of(std::string_view key, std::uint16_t partitions);

}  // namespace troupe
