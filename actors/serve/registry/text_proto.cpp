#include "actors/serve/registry/text_proto.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

class TextProtoParser {
 public:
  TextProtoParser(std::string_view text, const std::string& file) : text_(text), file_(file) {}

  // `end` is the closing bracket, or 0 for the end of the text.
  nlohmann::json read_message(char end, int depth) {
    constexpr int kMaxDepth = 32;
    if (depth > kMaxDepth) fail("at most 32 levels of messages");
    nlohmann::json out = nlohmann::json::object();
    while (end == 0 ? skip_blanks() : !take(end)) {
      std::string name(take_word());
      if (name.empty())
        fail(end == 0 ? "the name of a field" : fmt::format("the name of a field or '{}'", end));
      nlohmann::json& values = out.emplace(name, nlohmann::json::array()).first.value();
      take(':');
      if (!take('[')) {
        values.push_back(read_value(depth));
      } else if (!take(']')) {
        do values.push_back(read_value(depth));
        while (take(','));
        if (!take(']')) fail("',' or ']'");
      }
      if (!take(',')) take(';');
    }
    return out;
  }

 private:
  [[noreturn]] void fail(const std::string& expected) const {
    constexpr std::size_t kMaxQuoted = 30;
    std::string_view rest = text_.substr(at_, kMaxQuoted);
    throw_invalid("{}:{}: expected {}, got {}", file_, 1 + std::ranges::count(text_.substr(0, at_), '\n'),
                  expected,
                  rest.empty() ? "the end of the file"
                               : "\"" + text::one_line(std::string(rest.substr(0, rest.find('\n')))) + "\"");
  }

  // Returns whether any text remains.
  bool skip_blanks() {
    for (;;) {
      at_ = std::min(text_.find_first_not_of(" \t\r\n\f\v", at_), text_.size());
      if (at_ == text_.size() || text_[at_] != '#') return at_ < text_.size();
      at_ = std::min(text_.find('\n', at_), text_.size());
    }
  }

  bool take(char symbol) {
    bool is_there = skip_blanks() && text_[at_] == symbol;
    if (is_there) ++at_;
    return is_there;
  }

  std::string_view take_word() {
    skip_blanks();
    auto is_letter = [](char c) { return (c | 0x20) >= 'a' && (c | 0x20) <= 'z'; };
    std::size_t begin = at_;
    while (at_ < text_.size() &&
           (is_letter(text_[at_]) || std::string_view("0123456789_.+-").find(text_[at_]) != text_.npos))
      ++at_;
    return text_.substr(begin, at_ - begin);
  }

  char read_escape() {
    constexpr std::string_view kNames = "abfnrtv\\'\"?";
    constexpr std::string_view kValues = "\a\b\f\n\r\t\v\\'\"?";
    if (std::size_t index = at_ < text_.size() ? kNames.find(text_[at_]) : kNames.npos;
        index != kNames.npos) {
      ++at_;
      return kValues[index];
    }
    bool is_hex = text_.substr(at_).starts_with('x');
    std::string_view digits = text_.substr(at_ + (is_hex ? 1 : 0), is_hex ? 2 : 3);
    unsigned char code = 0;
    auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), code, is_hex ? 16 : 8);
    if (error != std::errc()) fail("an escape such as \\n, \\101 or \\x41");
    at_ = static_cast<std::size_t>(end - text_.data());
    return static_cast<char>(code);
  }

  // Adjacent strings form one.
  std::string read_string() {
    std::string out;
    while (take('"') || take('\'')) {
      for (const char quote = text_[at_ - 1];;) {
        if (at_ == text_.size() || text_[at_] == '\n') fail("the end of the string");
        char c = text_[at_++];
        if (c == quote) break;
        out += c == '\\' ? read_escape() : c;
      }
    }
    return out;
  }

  nlohmann::json read_value(int depth) {
    if (take('{')) return read_message('}', depth + 1);
    if (take('<')) return read_message('>', depth + 1);
    if (skip_blanks() && (text_[at_] == '"' || text_[at_] == '\'')) return read_string();
    std::string_view word = take_word();
    if (word.empty()) fail("a value");
    if (text::is_one_of(word, {"true", "True", "t"})) return true;
    if (text::is_one_of(word, {"false", "False", "f"})) return false;
    const char* end = word.data() + word.size();
    std::int64_t integer = 0;
    if (auto read = std::from_chars(word.data(), end, integer); read.ec == std::errc() && read.ptr == end)
      return integer;
    double real = 0;
    if (auto read = std::from_chars(word.data(), end, real); read.ec == std::errc() && read.ptr == end)
      return real;
    return std::string(word);
  }

  std::string_view text_;
  const std::string& file_;
  std::size_t at_ = 0;
};

}  // namespace

nlohmann::json parse_text_proto(std::string_view text, const std::string& file) {
  if (text.size() > std::size_t{1} << 20)
    throw_invalid("{} must be at most 1MiB, got {} bytes", file, text.size());
  return TextProtoParser(text, file).read_message(0, 0);
}

}  // namespace troupe::serve
