// UTF-8 checks for bulk data. All functions are pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe::data {

// Gives the same result as text::is_utf8, but uses SIMD instructions.
bool is_utf8(std::string_view text);
// Returns the number of bytes (0 to 3) of an incomplete character at the end.
std::size_t unfinished(std::string_view text);
// Returns the advice to name the encoding of a file, with this example.
std::string encoding_remedy(std::string_view example);
// Returns a message about the first invalid byte of the text.
std::string describe_invalid_utf8(std::string_view text);
// Returns whether valid UTF-8 has a character that this system's version of Unicode does not define.
bool has_unassigned_character(std::string_view text);

}  // namespace troupe::data
