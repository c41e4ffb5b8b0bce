// Makes the JSON that Python writes valid. The function is pure.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

// Python's json module writes NaN and Infinity, which JSON lacks. They become strings, or whatever
// `before` and `after` make of them.
inline std::string quote_nonfinite(std::string_view text, std::string_view before = "\"",
                                   std::string_view after = "\"") {
  std::string out;
  bool in_string = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::string_view word;
    for (std::string_view candidate : {"NaN", "Infinity", "-Infinity"})
      if (!in_string && text.substr(at).starts_with(candidate)) word = candidate;
    if (!word.empty()) {
      out.append(before).append(word).append(after);
      at += word.size() - 1;
      continue;
    }
    out += text[at];
    if (in_string && text[at] == '\\' && at + 1 < text.size()) {
      out += text[++at];
    } else if (text[at] == '"') {
      in_string = !in_string;
    }
  }
  return out;
}

}  // namespace troupe
