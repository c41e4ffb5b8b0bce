// Byte-level BPE (Sennrich, Haddow, Birch 2016): a word's bytes become tokens, and pairs of them one token,
// the earliest merge first and of several places the first.
//
// Owner: the tokeniser. Thread: any, at the same time. A word of any length takes n log n.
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
  std::uint64_t merge_of(Token left, Token right) const;     // its rank and result as a pair, or kNone
  std::uint32_t rank_of(Token left, Token right) const;      // or kRanks
  std::uint32_t min_rank_of(Token left, Token right) const;  // the same, or now and then a lower one
  struct Probe {
    std::size_t at;     // of the pair, or a free one
    std::uint32_t tag;  // spares most looks at other merges
  };
  Probe home_of(Token left, Token right) const;  // where the search begins
  Probe place_of(Token left, Token right) const;

  // Small, to stay in the processor's cache: the frequent merges lie together, as they are the first.
  std::vector<Merge> merges_;
  std::vector<std::uint32_t> slots_;     // tag and rank; a power of two of them, at most half full
  std::vector<std::uint32_t> of_bytes_;  // rank_of() any two bytes: each word begins with these
  std::optional<Token> bytes_[256];      // one without a token is left out, as by Hugging Face's library
};

}  // namespace troupe::data
