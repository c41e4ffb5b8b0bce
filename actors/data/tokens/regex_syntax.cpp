#include "actors/data/tokens/regex_syntax.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <fmt/core.h>
#include <pcre2.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "actors/data/tokens/newer_characters.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

bool is_script_name(std::string_view name) {
  std::string probe = fmt::format("\\p{{sc:{}}}", name);
  int error = 0;
  std::size_t offset = 0;
  pcre2_code* code = pcre2_compile(reinterpret_cast<const unsigned char*>(probe.data()), probe.size(),
                                   PCRE2_UTF, &error, &offset, nullptr);
  bool is_valid = code != nullptr;
  pcre2_code_free(code);
  return is_valid;
}

class RegexTranslator {
 public:
  explicit RegexTranslator(std::string_view expression) : expression_(expression), rest_(expression) {}

  std::string translate() && {
    while (!rest_.empty()) {
      if (rest_[0] == '\\' && rest_.size() > 1)
        translate_escape();
      else if (in_class_)
        translate_in_class();
      else
        translate_outside_class();
    }
    return std::move(out_);
  }

 private:
  [[noreturn]] void reject(std::string_view construct) const {
    throw_invalid(
        "cannot load tokenizer.json: the regular expression {} uses {}, which is "
        "not supported",
        expression_, construct);
  }

  std::string_view take(std::size_t size) {
    std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  void translate_escape() {
    std::string_view escape = take(2);
    char letter = escape[1];
    if (std::string_view("bBhHwWQEV").find(letter) != std::string_view::npos) reject(escape);
    if (letter == 'v') {
      out_ += "\\x0B";
    } else if (letter == 's' || letter == 'S') {
      // In PCRE2, \s also matches U+180E.
      out_ += letter == 's' ? "\\p{White_Space}" : "\\P{White_Space}";
    } else if (letter == 'p' || letter == 'P') {
      translate_property(escape);
    } else {
      out_ += escape;
      if (letter == 'x' && rest_.starts_with('{')) out_ += take(rest_.find('}') + 1);
    }
  }

  // In PCRE2, the bare name of a script also matches the punctuation that the script shares with others.
  void translate_property(std::string_view escape) {
    if (!rest_.starts_with('{')) reject(fmt::format("{} without braces", escape));
    bool is_negated = (escape[1] == 'P') != (take(rest_.starts_with("{^") ? 2 : 1).size() == 2);
    std::string_view name = take(rest_.find('}'));
    add_property(is_script_name(name) ? fmt::format("sc:{}", name) : std::string(name), is_negated, take(1));
  }

  void add_property(const std::string& name, bool is_negated, std::string_view closing) {
    std::string newer = newer_characters(name);
    if (newer.empty() || (in_class_ && is_negated))
      out_ += fmt::format("\\{}{{{}{}", is_negated ? 'P' : 'p', name, closing);
    else if (in_class_)  // The property comes last, so that a following hyphen does not extend a range.
      out_ += fmt::format("{}\\p{{{}{}", newer, name, closing);
    else
      out_ += fmt::format("[{}\\p{{{}{}{}]", is_negated ? "^" : "", name, closing, newer);
  }

  void translate_in_class() {
    if (rest_.starts_with("&&")) reject("the intersection && in a character class");
    if (rest_[0] == '[') reject("a nested or POSIX character class");
    in_class_ = rest_[0] != ']';
    out_ += take(1);
  }

  void translate_outside_class() {
    if (rest_[0] == '[') {
      in_class_ = true;
      out_ += take(rest_.starts_with("[^") ? 2 : 1);
      if (rest_.starts_with(']')) out_ += take(1);
      return;
    }
    if (rest_.starts_with("(?") && rest_.size() > 2 &&
        std::isalpha(static_cast<unsigned char>(rest_[2])) != 0) {
      // After the start, (?i) also groups the following alternatives in Oniguruma.
      bool is_same = rest_.starts_with("(?i:") || (out_.empty() && rest_.starts_with("(?i)"));
      if (!is_same) reject("an inline option other than (?i:...)");
    }
    if (rest_[0] == '{') check_interval();
    out_ += take(1);
  }

  void check_interval() const {
    std::size_t end = rest_.find_first_not_of("0123456789,", 1);
    if (end == rest_.npos || end == 1 || rest_[end] != '}') return;
    bool is_exact = rest_.substr(0, end).find(',') == rest_.npos;
    std::string_view after = rest_.substr(end + 1);
    if (rest_[1] == ',') reject(rest_.substr(0, end + 1));
    if (after.starts_with('+') || (is_exact && after.starts_with('?'))) reject(rest_.substr(0, end + 2));
  }

  std::string_view expression_;
  std::string_view rest_;
  std::string out_;
  bool in_class_ = false;
};

}  // namespace

std::string to_pcre2_syntax(std::string_view expression) { return RegexTranslator(expression).translate(); }

}  // namespace troupe::data
