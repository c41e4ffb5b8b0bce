// Makes the JSON that Python writes valid for a strict parser. The functions are pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "core/text/json.h"

namespace troupe {

// Python's json module writes these words, which JSON lacks.
inline bool is_nonfinite(std::string_view token) {
  return token == "NaN" || token == "Infinity" || token == "-Infinity";
}

// Replaces each string, number or word that `is_selected` accepts by a string that holds its source text, and
// puts `before` and `after` around that string.
std::string quote_tokens(std::string_view json, auto is_selected, std::string_view before = "",
                         std::string_view after = "") {
  std::string out;
  while (!json.empty()) {
    std::size_t size = 1;
    if (json[0] == '"') {
      while (size < json.size() && json[size] != '"') size += json[size] == '\\' ? 2 : 1;
      ++size;
    } else {
      size = std::max(size, json.find_first_of("\"[]{},: \t\r\n"));
    }
    const std::string_view token = json.substr(0, size);
    if (is_selected(token))
      out.append(before).append(text::quote_json(token)).append(after);
    else
      out += token;
    json.remove_prefix(token.size());
  }
  return out;
}

inline std::string quote_nonfinite(std::string_view json) { return quote_tokens(json, is_nonfinite); }

}  // namespace troupe
