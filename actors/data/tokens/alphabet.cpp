#include "actors/data/tokens/alphabet.h"

#include <array>
#include <cstdint>

namespace troupe::data {
namespace {

constexpr std::uint32_t kFirstMoved = 256;
constexpr std::size_t kCharacters = 324;  // 256, plus substitutes for the 68 unprintable bytes.

constexpr bool is_seen(std::uint32_t byte) {
  return (byte >= 0x21 && byte <= 0x7E) || (byte >= 0xA1 && byte <= 0xAC) || byte >= 0xAE;
}

struct Alphabet {
  std::array<std::uint16_t, 256> character{};
  std::array<std::int16_t, kCharacters> byte{};
};

constexpr Alphabet kAlphabet = [] {
  Alphabet out;
  for (auto& one : out.byte) one = -1;
  std::uint32_t next = kFirstMoved;
  for (std::uint32_t byte = 0; byte < 256; ++byte) {
    std::uint32_t character = is_seen(byte) ? byte : next++;
    out.character[byte] = static_cast<std::uint16_t>(character);
    out.byte[character] = static_cast<std::int16_t>(byte);
  }
  return out;
}();

}  // namespace

std::string written(std::string_view bytes) {
  std::string out;
  for (char byte : bytes) {
    std::uint32_t character = kAlphabet.character[static_cast<unsigned char>(byte)];
    if (character >= 0x80) out += static_cast<char>(0xC0 | character >> 6);
    out += static_cast<char>(character >= 0x80 ? 0x80 | (character & 0x3F) : character);
  }
  return out;
}

std::optional<std::string> bytes_of(std::string_view written) {
  std::string out;
  for (std::size_t i = 0; i < written.size(); ++i) {
    std::uint32_t character = static_cast<unsigned char>(written[i]);
    if (character >= 0x80) {
      if ((character & 0xE0) != 0xC0 || i + 1 == written.size()) return std::nullopt;
      character = (character & 0x1F) << 6 | (static_cast<unsigned char>(written[++i]) & 0x3F);
    }
    if (character >= kCharacters || kAlphabet.byte[character] < 0) return std::nullopt;
    out += static_cast<char>(kAlphabet.byte[character]);
  }
  return out;
}

}  // namespace troupe::data
