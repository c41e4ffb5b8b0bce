// The words of GPT-2's expression (kWords) where they are ASCII, several times as fast as PCRE2 finds them.
// Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace troupe::data {

namespace ascii {

// Hard: beyond ASCII, or an apostrophe, which may begin an ending.
enum Kind : std::uint8_t { sign, letter, digit, space, white, hard };

inline constexpr auto kKinds = [] {
  std::array<Kind, 256> all{};
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (i >= 0x80 || i == '\'') all[i] = hard;
    if ((i | 0x20) >= 'a' && (i | 0x20) <= 'z') all[i] = letter;
    if (i >= '0' && i <= '9') all[i] = digit;
    if (i >= '\t' && i <= '\r') all[i] = white;
  }
  all[' '] = space;
  return all;
}();

// Whether a word begins at a byte, by the kinds before it, of it and behind it, three bits each. The last of
// several spaces is the next word's.
inline constexpr auto kBegins = [] {
  std::array<bool, 512> all{};
  for (std::size_t i = 0; i < all.size(); ++i) {
    std::size_t before = i >> 6, own = i >> 3 & 7, behind = i & 7;
    all[i] = own < space ? before != space && before != own : before < space || behind < space;
  }
  return all;
}();

}  // namespace ascii

// Of the words from `begin` on, as far as no hard byte has a say and there is room; how many they are.
// Without a branch for each word: its length cannot be guessed.
inline std::size_t ends_of_ascii_words(std::string_view text, std::size_t begin,
                                       std::span<std::size_t> ends) {
  auto kind_at = [&](std::size_t at) -> std::size_t {
    return ascii::kKinds[static_cast<unsigned char>(text[at])];
  };
  if (begin + 2 > text.size() || kind_at(begin) == ascii::hard || kind_at(begin + 1) == ascii::hard) return 0;
  std::size_t kinds = kind_at(begin) << 3 | kind_at(begin + 1), count = 0;
  auto look = [&](std::size_t at, std::size_t behind) {
    kinds = kinds * 8 + behind;
    ends[count] = at;
    count += static_cast<std::size_t>(ascii::kBegins[kinds & 511]);
  };
  for (std::size_t at = begin + 1; at + 1 < text.size(); ++at) {
    std::size_t behind = kind_at(at + 1);
    if (behind == ascii::hard || count + 3 > ends.size()) return count;
    look(at, behind);
  }
  look(text.size() - 1, ascii::white);
  ends[count] = text.size();
  return count + 1;
}

}  // namespace troupe::data
