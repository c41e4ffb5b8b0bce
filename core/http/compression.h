// Compresses and decompresses HTTP bodies with gzip and deflate. Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

// `encoding` is the value of Content-Encoding. Fails with not_found for an unsupported encoding, with
// resource_exhausted if the result exceeds `max` bytes, and with invalid_argument for corrupt input.
Result<std::string> decompress(std::string_view packed, std::string_view encoding, std::size_t max);

// Returns "gzip" or "deflate" if the value of Accept-Encoding allows it, or else an empty string.
std::string_view accepted_encoding(std::string_view accepted);
std::string compress(std::string_view plain, std::string_view encoding);

}  // namespace troupe
