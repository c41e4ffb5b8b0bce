// Validates UTF-8 as RFC 3629 defines it: overlong forms, surrogates and code points above U+10FFFF are
// invalid. All functions are pure and thread-safe.
#pragma once

#include <cstddef>
#include <string_view>

namespace troupe::text {

// Returns the number of bytes in the first character, or 0 if the input is empty or starts with invalid
// UTF-8.
std::size_t first_character_size(std::string_view input);
// Returns the number of bytes before the first invalid character.
std::size_t valid_utf8_prefix(std::string_view input);
inline bool is_utf8(std::string_view input) { return valid_utf8_prefix(input) == input.size(); }

}  // namespace troupe::text
