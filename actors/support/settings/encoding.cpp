// Text as people save it.
#include <cstdint>
#include <string_view>

#include "actors/support/settings/section.h"

namespace troupe::settings {
namespace {

void append(std::string& out, std::uint32_t code) {
  if (code < 0x80) {
    out += static_cast<char>(code);
  } else if (code < 0x800) {
    out += static_cast<char>(0xc0 | code >> 6);
    out += static_cast<char>(0x80 | (code & 0x3f));
  } else if (code < 0x10000) {
    out += static_cast<char>(0xe0 | code >> 12);
    out += static_cast<char>(0x80 | (code >> 6 & 0x3f));
    out += static_cast<char>(0x80 | (code & 0x3f));
  } else {
    out += static_cast<char>(0xf0 | code >> 18);
    out += static_cast<char>(0x80 | (code >> 12 & 0x3f));
    out += static_cast<char>(0x80 | (code >> 6 & 0x3f));
    out += static_cast<char>(0x80 | (code & 0x3f));
  }
}

std::string from_utf16(std::string_view bytes, bool big) {
  std::string out;
  auto unit = [&](std::size_t at) {
    auto first = static_cast<std::uint8_t>(bytes[at]), second = static_cast<std::uint8_t>(bytes[at + 1]);
    return static_cast<std::uint32_t>(big ? first << 8 | second : second << 8 | first);
  };
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    std::uint32_t code = unit(at);
    if (code >= 0xd800 && code < 0xdc00 && at + 3 < bytes.size()) {
      code = 0x10000 + ((code - 0xd800) << 10) + (unit(at + 2) - 0xdc00);
      at += 2;
    }
    append(out, code);
  }
  return out;
}

bool is_utf8(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size();) {
    auto lead = static_cast<std::uint8_t>(bytes[at]);
    std::size_t more = lead < 0x80 ? 0 : lead >> 5 == 6 ? 1 : lead >> 4 == 14 ? 2 : lead >> 3 == 30 ? 3 : 9;
    if (more > 3 || at + more >= bytes.size()) return false;
    for (std::size_t i = 1; i <= more; ++i)
      if ((static_cast<std::uint8_t>(bytes[at + i]) & 0xc0) != 0x80) return false;
    at += more + 1;
  }
  return true;
}

// What Windows-1252 has where Latin-1 has control characters.
constexpr std::uint16_t kWindows[32] = {0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021,
                                        0x2c6,  0x2030, 0x160,  0x2039, 0x152,  0x8d,   0x17d,  0x8f,
                                        0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
                                        0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178};

}  // namespace

std::string to_utf8(const std::string& bytes) {
  std::string_view all(bytes);
  if (all.substr(0, 3) == "\xef\xbb\xbf") return to_utf8(bytes.substr(3));
  if (all.substr(0, 2) == "\xff\xfe") return from_utf16(all.substr(2), false);
  if (all.substr(0, 2) == "\xfe\xff") return from_utf16(all.substr(2), true);
  // Without a mark: every other byte of its first letters is zero.
  if (all.size() >= 4 && all[0] != 0 && all[1] == 0 && all[3] == 0) return from_utf16(all, false);
  if (all.size() >= 4 && all[0] == 0 && all[1] != 0 && all[2] == 0) return from_utf16(all, true);
  if (is_utf8(all)) return bytes;
  std::string out;
  for (char byte : all) {
    auto code = static_cast<std::uint8_t>(byte);
    append(out, code >= 0x80 && code < 0xa0 ? kWindows[code - 0x80] : code);
  }
  return out;
}

}  // namespace troupe::settings
