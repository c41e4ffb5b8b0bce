// Cuts text into words by a regular expression (PCRE2), as the pre-tokenisers of tokenizer.json do.
//
// Owner: the tokeniser. Thread: any, at the same time. Errors: InvalidArgument, for an expression that is
// none, and where one takes too long.
#pragma once

#include <functional>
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
    for (std::size_t at = 0; at < text.size();) {
      std::size_t ends[128], count = is_of_words_ ? ends_of_ascii_words(text, at, ends) : 0;
      for (std::size_t i = 0; i < count; at = ends[i++])
        on_piece(std::string_view(text.data() + at, ends[i] - at), true);
      if (count > 0) continue;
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
