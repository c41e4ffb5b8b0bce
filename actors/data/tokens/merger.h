// Byte-level BPE (Sennrich, Haddow, Birch 2016): each byte of a word becomes a token, and pairs of tokens are
// merged. The earliest merge is applied first, at its leftmost position.
//
// Owner: the tokenizer. Thread-safe. A word of any length n takes O(n log n).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "actors/data/tokens/tokenizer_config.h"

namespace troupe::data {

class Merger {
 public:
  explicit Merger(const TokenizerConfig& form);
  void encode(std::string_view word, std::vector<Token>& to) const;

 private:
  static constexpr std::uint32_t kFree = ~std::uint32_t{0}, kRanks = (1U << 24) - 1;
  static constexpr std::uint64_t kNone = ~std::uint64_t{0};
  static std::uint64_t pair_of(Token left, Token right) { return std::uint64_t{left} << 32 | right; }
  void encode_short(std::string_view word, std::vector<Token>& to) const;
  std::uint64_t merge_of(Token left, Token right) const;     // Returns rank and result as a pair, or kNone.
  std::uint32_t rank_of(Token left, Token right) const;      // Returns kRanks if there is no merge.
  std::uint32_t min_rank_of(Token left, Token right) const;  // Like rank_of(), but sometimes lower.
  struct Probe {
    std::size_t at;     // The slot of the pair, or a free slot.
    std::uint32_t tag;  // Avoids most comparisons with other merges.
  };
  Probe home_of(Token left, Token right) const;  // Returns the start of the search.
  Probe find_slot(Token left, Token right) const;

  // It is small, so that it stays in the CPU cache. The frequent merges come first, so they are adjacent.
  std::vector<Merge> merges_;
  std::vector<std::uint32_t> slots_;     // Tag and rank. A power of two of slots, at most half full.
  std::vector<std::uint32_t> of_bytes_;  // rank_of() for every pair of bytes, with which each word starts.
  std::optional<Token> bytes_[256];      // A byte without a token is dropped, as in Hugging Face's library.
};

}  // namespace troupe::data
