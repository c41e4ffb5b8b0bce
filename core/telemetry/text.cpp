#include "core/telemetry/text.h"

#include <algorithm>
#include <cctype>
#include <charconv>

#include "core/text/json.h"
#include "core/text/utf8.h"

namespace troupe::telemetry {

std::string quote(std::string_view text, std::size_t max_bytes) {
  return text::quote_json(text.substr(0, max_bytes));
}

std::string quote_label(std::string_view text, std::size_t max_bytes) {
  std::string out = "\"";
  for (text = text.substr(0, max_bytes); !text.empty();) {
    std::size_t size = text::first_character_size(text);
    if (text[0] == '"' || text[0] == '\\' || text[0] == '\n') out += '\\';
    if (static_cast<unsigned char>(text[0]) < 0x20)
      out += text[0] == '\n' ? 'n' : ' ';
    else
      out += size == 0 ? "?" : text.substr(0, size);
    text.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return out += '"';
}

std::string number(double value) {
  char digits[32];
  return {digits, std::to_chars(digits, digits + sizeof digits, value).ptr};
}

bool mentions(std::string_view text, std::string_view words) {
  auto alike = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
  return words.empty() ||
         std::search(text.begin(), text.end(), words.begin(), words.end(), alike) != text.end();
}

}  // namespace troupe::telemetry
