#include "core/text/strings.h"

#include <algorithm>
#include <cctype>

namespace troupe::text {

std::string_view trim(std::string_view input) {
  constexpr std::string_view kSpace = " \t\r\n";
  std::size_t first = input.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return {};
  return input.substr(first, input.find_last_not_of(kSpace) - first + 1);
}

std::string lowercase(std::string_view input) {
  std::string lower(input);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

std::vector<std::string> split(std::string_view input, char separator) {
  std::vector<std::string> parts;
  for (std::size_t begin = 0; begin < input.size(); begin += parts.back().size() + 1)
    parts.emplace_back(input.substr(begin, input.find(separator, begin) - begin));
  return parts;
}

std::string count_of(std::size_t count, const char* singular, const char* plural) {
  return std::to_string(count) + " " + (count == 1 ? singular : plural);
}

std::string one_line(std::string input, std::size_t max_bytes) {
  std::replace_if(input.begin(), input.end(), [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' ');
  if (input.size() <= max_bytes) return input;
  while (max_bytes > 0 && (input[max_bytes] & 0xc0) == 0x80) --max_bytes;
  return input.substr(0, max_bytes) + "…";
}

std::string quoted_command(const std::vector<std::string>& command) {
  auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("%+,-./:=@_").find(static_cast<char>(c)) != std::string_view::npos;
  };
  std::string out;
  for (const std::string& word : command) {
    if (!out.empty()) out += ' ';
    if (!word.empty() && std::ranges::all_of(word, is_plain)) {
      out += word;
      continue;
    }
    out += '\'';
    for (char c : word) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    out += '\'';
  }
  return out;
}

}  // namespace troupe::text
