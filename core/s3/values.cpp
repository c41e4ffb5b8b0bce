#include "core/s3/values.h"

#include <algorithm>
#include <cctype>
#include <ctime>
#include <utility>

#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

constexpr std::string_view kSpace = " \t\r\n";

// Removes the first character or entity from the text and returns the character that it stands for.
char take_xml_character(std::string_view& text) {
  constexpr std::pair<std::string_view, char> kEntities[] = {
      {"&amp;", '&'},   {"&lt;", '<'},  {"&gt;", '>'},  {"&quot;", '"'},
      {"&apos;", '\''}, {"&#34;", '"'}, {"&#39;", '\''}};
  for (const auto& [entity, character] : kEntities) {
    if (!text.starts_with(entity)) continue;
    text.remove_prefix(entity.size());
    return character;
  }
  char character = text.front();
  text.remove_prefix(1);
  return character;
}

}  // namespace

std::string xml_text(std::string_view xml, const std::string& element) {
  std::size_t from = xml.find("<" + element + ">");
  if (from == std::string_view::npos) return {};
  from += element.size() + 2;
  std::size_t to = xml.find("</" + element + ">", from);
  if (to == std::string_view::npos) return {};
  std::string out;
  std::string_view rest = xml.substr(from, to - from);
  while (!rest.empty()) out += take_xml_character(rest);
  return out;
}

std::optional<std::int64_t> parse_timestamp(const std::string& text) {
  std::tm parts{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &parts);
  if (rest == nullptr) rest = ::strptime(text.c_str(), "%Y-%m-%d %H:%M:%S", &parts);
  if (rest == nullptr) return std::nullopt;
  while (*rest == '.' || std::isdigit(static_cast<unsigned char>(*rest)) != 0) ++rest;
  std::tm zone{};
  if (*rest != '\0' && text::trim(rest) != "UTC") {
    rest = ::strptime(rest, "%z", &zone);
    if (rest == nullptr || *rest != '\0') return std::nullopt;
  }
  return ::timegm(&parts) - zone.tm_gmtoff;
}

std::optional<std::vector<std::string>> split_command(std::string_view command) {
  std::vector<std::string> words;
  bool is_in_word = false;
  char quote = 0;
  for (std::size_t at = 0; at < command.size(); ++at) {
    char c = command[at];
    if (quote == 0 && kSpace.find(c) != std::string_view::npos) {
      is_in_word = false;
      continue;
    }
    if (!is_in_word) words.emplace_back();
    is_in_word = true;
    if (c == '\\' && quote != '\'') {
      if (++at == command.size()) return std::nullopt;
      if (quote == '"' && command[at] != '"' && command[at] != '\\') words.back() += '\\';
      words.back() += command[at];
    } else if (quote != 0 && c == quote) {
      quote = 0;
    } else if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else {
      words.back() += c;
    }
  }
  if (quote != 0) return std::nullopt;
  return words;
}

bool has_control_characters(std::string_view text) {
  return std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < 0x20 || c == 0x7f; });
}

}  // namespace troupe::s3
