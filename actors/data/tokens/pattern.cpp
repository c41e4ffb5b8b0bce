#include "actors/data/tokens/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "actors/data/tokens/regex_syntax.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

std::string explain(int error) {
  unsigned char text[200] = {};
  pcre2_get_error_message(error, text, sizeof text);
  return reinterpret_cast<const char*>(text);
}

// Returns this thread's match data, which works with any expression.
pcre2_match_data* match_data() {
  struct Free {
    void operator()(pcre2_match_data* of) const { pcre2_match_data_free(of); }
  };
  thread_local std::unique_ptr<pcre2_match_data, Free> own(pcre2_match_data_create(1, nullptr));
  return own.get();
}

}  // namespace

struct Pattern::Code {
  explicit Code(pcre2_code* its_code) : code(its_code) {}
  ~Code() { pcre2_code_free(code); }
  Code(const Code&) = delete;
  Code& operator=(const Code&) = delete;
  pcre2_code* code;
};

Pattern::Pattern(const std::string& expression) : is_of_words_(expression == kWords) {
  int error = 0;
  std::size_t where = 0;
  std::string translated = to_pcre2_syntax(expression);
  // \C can end a match inside a character, and matching does not check its input for valid UTF-8.
  pcre2_code* code = pcre2_compile(
      reinterpret_cast<const unsigned char*>(translated.data()), translated.size(),
      PCRE2_UTF | PCRE2_UCP | PCRE2_MULTILINE | PCRE2_NEVER_BACKSLASH_C, &error, &where, nullptr);
  if (code == nullptr)
    throw_invalid("invalid regular expression {} at offset {}: {}", translated, where, explain(error));
  code_ = std::make_shared<const Code>(code);
  pcre2_jit_compile(code, PCRE2_JIT_COMPLETE);  // If this fails, matching is only slower.
}

Pattern::Match Pattern::next(std::string_view text, std::size_t from) const {
  pcre2_match_data* match = match_data();
  int found = pcre2_match(code_->code, reinterpret_cast<const unsigned char*>(text.data()), text.size(), from,
                          PCRE2_NO_UTF_CHECK, match, nullptr);
  if (found == PCRE2_ERROR_NOMATCH) return {text.size(), text.size()};
  if (found < 0)
    throw_invalid("the tokenizer's regular expression failed at byte {} of the text: {}", from,
                  explain(found));
  const std::size_t* at = pcre2_get_ovector_pointer(match);
  if (at[1] <= at[0])  // An empty match would repeat forever.
    throw_invalid("the tokenizer's regular expression must not match an empty string");
  return {at[0], at[1]};
}

std::string expression_of(std::string_view text) {
  std::string out;
  for (char one : text) {
    if (std::string_view("\\^$.[]|()?*+{}#").find(one) != std::string_view::npos) out += '\\';
    out += one;
  }
  return out;
}

}  // namespace troupe::data
