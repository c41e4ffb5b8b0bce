// Splits ASCII text as GPT-2's expression (kWords) does, 64 bytes at a time with one bit per byte. Pure.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace troupe::data {

namespace ascii {

inline constexpr std::size_t kWindow = 64;
using Sixteen = signed char __attribute__((vector_size(16)));

// The highest bit of each byte.
inline std::uint64_t bits_of(Sixteen bytes) {
#ifdef __SSE2__
  using Chars = char __attribute__((vector_size(16)));
  return static_cast<unsigned>(__builtin_ia32_pmovmskb128(reinterpret_cast<Chars>(bytes)));
#else
  std::uint64_t halves[2];
  std::memcpy(halves, &bytes, sizeof bytes);
  for (std::uint64_t& half : halves) half = (half & 0x8080808080808080U) * 0x0002040810204081U >> 56;
  return halves[0] | halves[1] << 8;
#endif
}

struct Kinds {
  std::uint64_t letter = 0, digit = 0, space = 0, white = 0;
  std::uint64_t hard = 0;  // Non-ASCII bytes, and apostrophes, which may start a contraction.
};

inline Kinds kinds_of(const char* window) {
  Kinds out;
#pragma GCC unroll 4
  for (std::size_t at = 0; at < kWindow; at += sizeof(Sixteen)) {
    Sixteen bytes;
    std::memcpy(&bytes, window + at, sizeof bytes);
    Sixteen small = bytes | 0x20;
    out.letter |= bits_of((small >= 'a') & (small <= 'z')) << at;
    out.digit |= bits_of((bytes >= '0') & (bytes <= '9')) << at;
    out.space |= bits_of(bytes == ' ') << at;
    out.white |= bits_of((bytes == ' ') | ((bytes >= '\t') & (bytes <= '\r'))) << at;
    out.hard |= bits_of(bytes | (bytes == '\'')) << at;
  }
  return out;
}

}  // namespace ascii

// Returns a bit for the end of each leading word whose end does not depend on a `hard` byte. The text must
// not be empty, and memory may be read up to `limit`.
inline std::uint64_t ends_of_ascii_words(std::string_view text, const char* limit) {
  using ascii::kWindow;
  const char* window = text.data();
  char copy[kWindow];
  if (static_cast<std::size_t>(limit - window) < kWindow) {
    std::memset(copy, 0, kWindow);
    text.copy(copy, kWindow);
    window = copy;
  }
  ascii::Kinds is = ascii::kinds_of(window);
  std::uint64_t end = text.size() < kWindow ? std::uint64_t{1} << text.size() : 0, inside = end - 1;
  std::uint64_t white = is.white | ~inside, hard = is.hard & inside;
  std::uint64_t changes = (is.letter ^ is.letter << 1) | (is.digit ^ is.digit << 1) | (white ^ white << 1);
  // The last of several spaces belongs to the next word.
  std::uint64_t begins = (changes & ~(is.space << 1)) | (white & ~white >> 1);
  begins &= inside & ~std::uint64_t{1};
  if (hard == 0) return begins | end;
  return begins & ((std::uint64_t{1} << std::countr_zero(hard)) - 1) >> 1;
}

}  // namespace troupe::data
