#include "actors/data/text/utf8.h"

#include <fmt/core.h>
#include <simdjson.h>
#include <utf8proc.h>

#include "troupe/text.h"

#include <algorithm>

namespace troupe::data {

bool is_utf8(std::string_view text) { return simdjson::validate_utf8(text.data(), text.size()); }

std::size_t unfinished(std::string_view text) {
  for (std::size_t back = 1; back <= std::min<std::size_t>(text.size(), 3); ++back) {
    auto byte = static_cast<unsigned char>(text[text.size() - back]);
    if ((byte & 0xC0) == 0x80) continue;
    std::size_t size = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : byte >= 0xC0 ? 2 : 1;
    return size > back ? back : 0;
  }
  return 0;
}

std::string encoding_remedy(std::string_view example) {
  return fmt::format(
      "if the file uses another encoding, set it, for example with ReadOptions().encoding(\"{}\") in C++, "
      "read.encoding in a pipeline file, or the argument encoding in Python",
      example);
}

std::string describe_invalid_utf8(std::string_view text) {
  std::size_t at = text::valid_utf8_prefix(text);
  return fmt::format("invalid UTF-8: byte {} is 0x{:02X}; {}", at + 1,
                     static_cast<unsigned>(static_cast<unsigned char>(text[at])),
                     encoding_remedy("windows-1252"));
}

bool has_unassigned_character(std::string_view text) {
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(text.data());
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (bytes[at] < 0xC0) continue;
    utf8proc_int32_t character = 0;
    ::utf8proc_iterate(bytes + at, static_cast<utf8proc_ssize_t>(text.size() - at), &character);
    if (::utf8proc_category(character) == UTF8PROC_CATEGORY_CN) return true;
  }
  return false;
}

}  // namespace troupe::data
