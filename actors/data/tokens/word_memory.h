// The tokens of words that have come before, as most have. A word takes the place of another with its hash.
//
// Owner and thread: one thread, for all its tokenisers. No errors.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "troupe/tokeniser.h"

namespace troupe::data {

// Of words below `Bytes` bytes with `Tokens` tokens at most, in 2^Bits places.
template <std::size_t Bytes, std::size_t Tokens, unsigned Bits>
class WordMemory {
 public:
  using Key = std::array<std::uint64_t, Bytes / 8>;  // the word, zeros, its size
  struct alignas(32) Slot {
    Key key{};
    std::uint32_t owner : 27 = 0, count : 5 = 0;
    std::array<Token, Tokens> tokens{};

    bool has(const Key& word, std::uint32_t tokeniser) const {
      std::uint64_t differs = owner ^ (tokeniser & kOwners);
      for (std::size_t i = 0; i < key.size(); ++i) differs |= key[i] ^ word[i];
      return differs == 0;
    }
    // False: they are too many.
    bool keep(const Key& word, std::uint32_t tokeniser, std::span<const Token> found) {
      if (found.size() > Tokens) return false;
      key = word;
      owner = tokeniser & kOwners;
      count = found.size() & 31;
      std::copy(found.begin(), found.end(), tokens.begin());
      return true;
    }
  };

  static bool takes(std::string_view word) { return word.size() < Bytes; }

  // Memory may be read up to `limit`: a copy of a fixed size has no branch to guess.
  static Key key_of(std::string_view word, const char* limit) {
    Key key{};
    if (limit - word.data() >= static_cast<std::ptrdiff_t>(Bytes)) {
      std::memcpy(key.data(), word.data(), Bytes);
    } else {
      Key last{};
      std::memcpy(last.data(), word.data(), word.size());
      key = last;
    }
    for (std::size_t i = 0; i < key.size(); ++i) {
      std::uint64_t ones = 0;
      std::memcpy(&ones, &kMasks[Bytes - word.size() + 8 * i], 8);
      key[i] &= ones;
    }
    key.back() |= std::uint64_t{word.size()} << 56;
    return key;
  }

  Slot& place_of(const Key& key) {
    std::uint64_t hash = 0;
    for (std::uint64_t part : key) hash = (hash ^ (hash >> 32) ^ part) * 0x9E3779B97F4A7C15U;
    return slots_[hash >> (64 - Bits)];
  }

 private:
  static constexpr std::uint32_t kOwners = (1U << 27) - 1;
  static constexpr auto kMasks = [] {
    std::array<std::uint8_t, 2 * Bytes> all{};
    for (std::size_t i = 0; i < Bytes; ++i) all[i] = 0xFF;
    return all;
  }();
  std::array<Slot, std::size_t{1} << Bits> slots_;
};

}  // namespace troupe::data
