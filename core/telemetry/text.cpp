#include "core/telemetry/text.h"

#include <algorithm>
#include <bit>
#include <cctype>
#include <charconv>

namespace troupe::telemetry {
namespace {

// The bytes of the first character; 0: it is none (RFC 3629).
std::size_t first_character(std::string_view text) {
  auto at = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  auto size = static_cast<std::size_t>(std::countl_one(at(0)));
  if (size == 0) return 1;
  if (size == 1 || size > 4 || size > text.size()) return 0;
  unsigned code = at(0) & (0x7fU >> size);
  for (std::size_t i = 1; i < size; ++i) {
    if (at(i) >> 6 != 2) return 0;
    code = code << 6 | (at(i) & 0x3fU);
  }
  constexpr unsigned kLeast[] = {0, 0, 0x80, 0x800, 0x10000};
  return code >= kLeast[size] && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff) ? size : 0;
}

}  // namespace

std::string quote(std::string_view text, std::size_t most) {
  std::string out = "\"";
  for (text = text.substr(0, most); !text.empty();) {
    std::size_t size = first_character(text);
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
