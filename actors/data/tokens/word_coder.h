// Cuts a text into words and gives their tokens, most of them from the memory of its thread (20 MiB).
//
// Owner: the tokeniser. Thread: any, at the same time. Errors: as Pattern.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "actors/data/tokens/pattern.h"
#include "troupe/tokeniser.h"

namespace troupe::data {

class WordCoder {
 public:
  using Merge =
      std::function<void(std::string_view word, std::vector<Token>& to)>;  // of one that is not known
  explicit WordCoder(Merge merge);
  // `ends`: of each text, in `texts` before and in `to` afterwards.
  void encode(std::string_view texts, std::span<std::uint64_t> ends, const Pattern& pattern,
              std::vector<Token>& to) const;

 private:
  Merge merge_;
  std::uint32_t number_;  // tells its words from those of other tokenisers
};

}  // namespace troupe::data
