// Caches the tokens of words. It is cleared when it is full; frequent words return first, and so get the
// slots with the shortest probes.
//
// One thread owns it, and uses it for all of its tokenizers. No errors.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

#include "troupe/tokenizer.h"

namespace troupe::data {

// Holds words that are shorter than `Bytes`, in 2^Bits slots.
template <std::size_t Bytes, unsigned Bits>
class BpeCache {
 public:
  using Key = std::array<std::uint64_t, Bytes / 8>;  // The word, zero padding, and the word's size.
  struct alignas(32) Slot {
    Key key{};
    std::uint32_t count : 6 = 0, owner : 26 = 0;
    std::array<Token, 3> tokens{};  // With more tokens, the first element is their offset in more_.
    bool is_free() const { return key.back() == 0; }
  };

  static bool takes(std::string_view word) { return word.size() < Bytes; }

  // Memory may be read up to `limit`, because a copy of a fixed size needs no branch.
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

  // Returns the first slot to probe, which starts a CPU cache line.
  const Slot* home_of(const Key& key) const {
    std::uint64_t hash = 0;
    for (std::uint64_t part : key) hash = (hash ^ (hash >> 32) ^ part) * 0x9E3779B97F4A7C15U;
    return &slots_[hash >> (64 - Bits) & ~(kLine / sizeof(Slot) - 1)];
  }

  const Slot* find(const Slot* home, const Key& key, std::uint32_t tokenizer) const {
    for (const Slot* slot = home; slot != home + kReach && !slot->is_free(); ++slot) {
      std::uint64_t differs = slot->owner ^ (tokenizer & kOwners);
      for (std::size_t i = 0; i < key.size(); ++i) differs |= slot->key[i] ^ key[i];
      if (differs == 0) [[likely]]
        return slot;
    }
    return nullptr;
  }

  // Returns the number of tokens. `to` must have space for `Bytes` tokens.
  std::size_t copy(const Slot& slot, Token* to) const {
    std::size_t count = slot.count;
    if (count <= slot.tokens.size()) [[likely]]
      std::memcpy(to, slot.tokens.data(), sizeof slot.tokens);
    else
      std::memcpy(to, &more_[slot.tokens[0]], Bytes * sizeof(Token));
    return count;
  }

  void keep(const Key& key, std::uint32_t tokenizer, std::span<const Token> tokens) {
    if (++words_ > kSlots / 4 * 3 || used_ + Bytes > more_.size()) {
      slots_.fill({});
      words_ = used_ = 0;
    }
    Slot* home = slots_.data() + (home_of(key) - slots_.data());
    Slot& slot = *std::find_if(home, home + kReach - 1, [](const Slot& one) { return one.is_free(); });
    slot = {key, static_cast<std::uint32_t>(tokens.size()) & 63, tokenizer & kOwners, {used_}};
    bool are_few = tokens.size() <= slot.tokens.size();
    std::copy(tokens.begin(), tokens.end(), are_few ? slot.tokens.data() : &more_[used_]);
    if (!are_few) used_ += slot.count;
  }

 private:
  static constexpr std::size_t kSlots = std::size_t{1} << Bits, kLine = 64;
  static constexpr std::size_t kReach = 16;  // The probe length. A new word can replace the last slot.
  static constexpr std::uint32_t kOwners = (1U << 26) - 1;
  static constexpr auto kMasks = [] {
    std::array<std::uint8_t, 2 * Bytes> all{};
    for (std::size_t i = 0; i < Bytes; ++i) all[i] = 0xFF;
    return all;
  }();
  alignas(kLine) std::array<Slot, kSlots + kReach> slots_;
  std::array<Token, 380'000> more_{};
  std::uint32_t words_ = 0, used_ = 0;  // The used entries of slots_ and of more_.
};

}  // namespace troupe::data
