#include "definitions.h"

#include <algorithm>
#include <cctype>
#include <string_view>

namespace language_model {
namespace {

constexpr std::size_t kMinLength = 12, kMaxLength = 160;

// Removes bracketed text (the etymology) and the braces around cross-references, and collapses whitespace.
std::string plain(std::string_view text) {
  std::string out;
  int depth = 0;
  for (char one : text) {
    if (one == '[' || one == '(') ++depth;
    bool is_space = std::isspace(static_cast<unsigned char>(one)) != 0;
    bool is_skipped =
        depth > 0 || one == '{' || one == '}' || (is_space && (out.empty() || out.back() == ' '));
    if (!is_skipped) out += is_space ? ' ' : one;
    if ((one == ']' || one == ')') && depth > 0) --depth;
  }
  return out;
}

// Returns the offset of the first definition after the headword and its etymology, or npos.
std::size_t begin_of_definition(std::string_view text) {
  int depth = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '[') ++depth;
    if (text[at] == ']') --depth;
    if (text[at] != '\n' || depth > 0) continue;
    std::size_t word = text.find_first_not_of(' ', at + 1);
    if (word == text.npos || word < at + 3) return text.npos;
    if (text.substr(word, 3) == "1. ") return word + 3;
    if (std::isupper(static_cast<unsigned char>(text[word])) != 0 || text[word] == '(') return word;
  }
  return text.npos;
}

}  // namespace

std::optional<std::string> definition_of(const std::string& paragraph) {
  std::size_t word = paragraph.find(" \\"), begin = begin_of_definition(paragraph);
  if (word == paragraph.npos || begin == paragraph.npos || begin < word || paragraph[0] == ' ')
    return std::nullopt;
  std::string text = plain(std::string_view(paragraph).substr(begin));
  text.erase(std::min({text.find(" --"), text.find(". ") == text.npos ? text.npos : text.find(". ") + 1,
                       text.find("; as, "), text.size()}));
  while (!text.empty() && (text.back() == ' ' || text.back() == ';')) text.pop_back();
  if (text.size() < kMinLength || text.size() > kMaxLength) return std::nullopt;
  text[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(text[0])));
  if (text.back() != '.') text += '.';
  return paragraph.substr(0, word) + ": " + text;
}

}  // namespace language_model
