// Cuts text into words by a regular expression (PCRE2), as the pre-tokenisers of tokenizer.json do.
//
// Owner: the tokeniser. Thread: any, at the same time. Errors: InvalidArgument, for an expression that is
// none, and where one takes too long.
#pragma once

#include <bit>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "actors/data/tokens/ascii_words.h"

namespace troupe::data {

// Of GPT-2: words with the space before them, numbers, signs, white space.
inline constexpr std::string_view kWords =
    R"('s|'t|'re|'ve|'m|'ll|'d| ?\p{L}+| ?\p{N}+| ?[^\s\p{L}\p{N}]+|\s+(?!\S)|\s+)";

class Pattern {
 public:
  explicit Pattern(const std::string& expression);

  struct Match {
    std::size_t begin, end;
  };
  // The next one from there on, in UTF-8; begin is the text's size when there is none.
  Match next(std::string_view text, std::size_t from) const;

  // Each match, and each piece between two.
  template <class F>
  void cut(std::string_view text, F on_piece) const {
    cut(text, text.data() + text.size(), on_piece);
  }
  // Memory may be read up to `limit`.
  template <class F>
  void cut(std::string_view text, const char* limit, F on_piece) const {
    for (std::size_t at = 0; at < text.size();) {
      if (std::uint64_t ends = is_of_words_ ? ends_of_ascii_words(text.substr(at), limit) : 0) {
        for (const std::size_t first = at; ends != 0; ends &= ends - 1) {
          std::size_t end = first + static_cast<std::size_t>(std::countr_zero(ends));
          on_piece(std::string_view(text.data() + at, end - at), true);
          at = end;
        }
        continue;
      }
      Match match = next(text, at);
      if (match.begin > at) on_piece(text.substr(at, match.begin - at), false);
      if (match.end > match.begin) on_piece(text.substr(match.begin, match.end - match.begin), true);
      at = match.end;
    }
  }

 private:
  struct Code;
  std::shared_ptr<const Code> code_;
  bool is_of_words_;  // kWords
};

std::string expression_of(std::string_view text);  // an expression for the text itself

}  // namespace troupe::data
