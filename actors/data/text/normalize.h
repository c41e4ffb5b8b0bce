// Text in one of its normal forms, and without white space that says nothing. Pure.
#pragma once

#include <string>
#include <string_view>

namespace troupe::data {

// NFC, NFD, NFKC or NFKD (Unicode Standard Annex 15) of UTF-8; false: there is no form of that name.
bool knows_normal_form(std::string_view name);
std::string normal_form(std::string_view text, std::string_view name);

// NFC; spaces and tabs of all kinds become one space and none at the ends of lines, several empty lines one.
// Zero-width spaces (U+200B and U+FEFF) are removed.
std::string tidy(std::string_view text);

}  // namespace troupe::data
