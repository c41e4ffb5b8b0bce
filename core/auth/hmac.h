// HMAC-SHA256 (RFC 2104). Thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

using HmacCode = std::array<std::uint8_t, 32>;

// Fails with internal if OpenSSL is configured without the algorithm.
Result<HmacCode> hmac_sha256(std::span<const std::uint8_t> key, std::string_view message);

}  // namespace troupe
