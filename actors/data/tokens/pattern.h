// Splits text into words with a regular expression (PCRE2), as the pre-tokenizers of tokenizer.json do.
//
// Owner: the tokenizer. Thread-safe. Errors: InvalidArgument if the expression is invalid or takes too long.
#pragma once

#include <bit>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "actors/data/tokens/ascii_words.h"

namespace troupe::data {

// GPT-2's expression: words with their leading space, numbers, punctuation and whitespace.
inline constexpr std::string_view kWords =
    R"('s|'t|'re|'ve|'m|'ll|'d| ?\p{L}+| ?\p{N}+| ?[^\s\p{L}\p{N}]+|\s+(?!\S)|\s+)";

class Pattern {
 public:
  explicit Pattern(const std::string& expression);

  struct Match {
    std::size_t begin, end;
  };
  // Returns the next match at or after `from` in UTF-8 text. If there is none, `begin` is the text's size.
  Match next(std::string_view text, std::size_t from) const;

  // Visits each match, and the text between matches.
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
  bool is_of_words_;  // Whether the expression is kWords.
};

std::string expression_of(std::string_view text);  // Returns an expression that matches the text literally.

}  // namespace troupe::data
