#include "core/s3/values.h"

#include <algorithm>
#include <cctype>
#include <ctime>
#include <pugixml.hpp>

#include "core/text/strings.h"

namespace troupe::s3 {
namespace {

constexpr std::string_view kSpace = " \t\r\n";

}  // namespace

std::string xml_text(std::string_view xml, const std::string& element) {
  pugi::xml_document document;
  if (!document.load_buffer(xml.data(), xml.size())) return {};
  return document.find_node([&](pugi::xml_node node) { return node.name() == element; }).text().get();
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
