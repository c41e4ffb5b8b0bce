// Maps each byte to a printable character, as tokenizer.json does (OpenAI's GPT-2, encoder.py). Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace troupe::data {

std::string written(std::string_view bytes);
// Returns nothing if a character represents no byte.
std::optional<std::string> bytes_of(std::string_view written);

}  // namespace troupe::data
