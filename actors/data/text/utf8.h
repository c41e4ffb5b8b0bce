// UTF-8 checks for bulk data. Both functions are pure.
#pragma once

#include <cstddef>
#include <string_view>

namespace troupe::data {

// Gives the same result as text::is_utf8, but uses SIMD instructions.
bool is_utf8(std::string_view text);
// Returns the number of bytes (0 to 3) of an incomplete character at the end.
std::size_t unfinished(std::string_view text);

}  // namespace troupe::data
