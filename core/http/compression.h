// Bodies that travel compressed: gzip and deflate. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

// `encoding` is the value of Content-Encoding. not_found: it is another one; resource_exhausted: more than
// `most` bytes come out; invalid_argument: the bytes are damaged.
Result<std::string> decompress(std::string_view packed, std::string_view encoding, std::size_t max);

// gzip or deflate, where the value of Accept-Encoding allows one of them; empty: it does not.
std::string_view accepted_encoding(std::string_view accepted);
std::string compress(std::string_view plain, std::string_view encoding);

}  // namespace troupe
