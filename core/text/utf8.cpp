#include "core/text/utf8.h"

#include <bit>

namespace troupe::text {

std::size_t first_character_size(std::string_view input) {
  if (input.empty()) return 0;
  auto byte = [&](std::size_t i) { return static_cast<unsigned char>(input[i]); };
  auto size = static_cast<std::size_t>(std::countl_one(byte(0)));
  if (size == 0) return 1;
  if (size == 1 || size > 4 || size > input.size()) return 0;
  unsigned code = byte(0) & (0x7fU >> size);
  for (std::size_t i = 1; i < size; ++i) {
    if (byte(i) >> 6 != 2) return 0;
    code = code << 6 | (byte(i) & 0x3fU);
  }
  constexpr unsigned kMinCodePoint[] = {0, 0, 0x80, 0x800, 0x10000};
  bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
  return code >= kMinCodePoint[size] && code <= 0x10ffff && !is_surrogate ? size : 0;
}

std::size_t valid_utf8_prefix(std::string_view input) {
  std::size_t valid = 0;
  while (std::size_t size = first_character_size(input.substr(valid))) valid += size;
  return valid;
}

}  // namespace troupe::text
