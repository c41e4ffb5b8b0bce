#include "core/text/json.h"

#include <algorithm>

#include "core/text/utf8.h"

namespace troupe::text {
namespace {

void append_escaped(std::string& out, unsigned char byte) {
  constexpr std::string_view kEscaped = "\"\\\b\f\n\r\t";
  constexpr std::string_view kLetters = "\"\\bfnrt";
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  out += '\\';
  if (std::size_t at = kEscaped.find(static_cast<char>(byte)); at != std::string_view::npos) {
    out += kLetters[at];
    return;
  }
  out += "u00";
  out += kHexDigits[byte >> 4];
  out += kHexDigits[byte & 15];
}

}  // namespace

// Serving calls this for each response. nlohmann::json would copy the string twice, the escapes of fmt are
// not those of JSON, and simdjson 3 has no public function for it.
void append_json(std::string& out, std::string_view input) {
  out += '"';
  while (!input.empty()) {
    auto byte = static_cast<unsigned char>(input.front());
    std::size_t size = byte < 0x80 ? 1 : first_character_size(input);
    if (byte < 0x20 || byte == '"' || byte == '\\')
      append_escaped(out, byte);
    else if (size == 1)
      out += input.front();
    else
      out += size == 0 ? "\uFFFD" : input.substr(0, size);
    input.remove_prefix(std::max<std::size_t>(size, 1));
  }
  out += '"';
}

std::string quote_json(std::string_view input) {
  std::string out;
  append_json(out, input);
  return out;
}

}  // namespace troupe::text
