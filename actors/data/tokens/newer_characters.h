// PCRE2 can have an older version of Unicode than utf8proc and Hugging Face's regular expressions.
#pragma once

#include <string>
#include <string_view>

namespace troupe::data {

// Returns the characters of a general category, such as L or Nd, that only utf8proc knows, as the ranges of a
// character class. Thread-safe.
std::string newer_characters(std::string_view category);

}  // namespace troupe::data
