// Splits a text into words and returns their tokens, mostly from a cache of 20 MiB per thread.
//
// Owner: the tokenizer. Thread-safe. Errors: as Pattern.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "actors/data/tokens/pattern.h"
#include "troupe/tokenizer.h"

namespace troupe::data {

class WordCoder {
 public:
  using Merge =
      std::function<void(std::string_view word, std::vector<Token>& to)>;  // Encodes an uncached word.
  explicit WordCoder(Merge merge);
  // `ends` holds the end offset of each text: in `texts` on entry, and in `to` on return.
  void encode(std::string_view texts, std::span<std::uint64_t> ends, const Pattern& pattern,
              std::vector<Token>& to) const;

 private:
  Merge merge_;
  std::uint32_t number_;  // Distinguishes its cached words from those of other tokenizers.
};

}  // namespace troupe::data
