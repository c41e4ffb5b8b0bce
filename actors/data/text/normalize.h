// Unicode and whitespace normalization. Pure.
#pragma once

#include <string>
#include <string_view>

namespace troupe::data {

// Returns whether the name is NFC, NFD, NFKC or NFKD (Unicode Standard Annex 15).
bool knows_normal_form(std::string_view name);
std::string normal_form(std::string_view text, std::string_view name);

// Applies NFC, collapses each run of spaces and tabs of any kind to one space, trims each line, and collapses
// runs of empty lines. Zero-width spaces (U+200B and U+FEFF) are removed.
std::string tidy(std::string_view text);

}  // namespace troupe::data
