// Small operations on text. They are pure, and do not depend on the locale.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::text {

// Removes spaces, tabs and line breaks from both ends.
std::string_view trim(std::string_view input);
std::string lowercase(std::string_view input);  // Only ASCII letters change.
// Keeps empty parts, except after the last separator.
std::vector<std::string> split(std::string_view input, char separator);

inline bool is_digits(std::string_view input) {
  return !input.empty() && input.find_first_not_of("0123456789") == input.npos;
}
inline bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

// Returns a value of nlohmann::json as text, in which U+FFFD replaces invalid UTF-8.
template <class Json>
std::string dump_json(const Json& value, int indent = -1) {
  return value.dump(indent, ' ', false, Json::error_handler_t::replace);
}

// Returns, for example, "1 job" or "3 jobs".
std::string count_of(std::size_t count, const char* singular, const char* plural);
// Replaces control characters, which a terminal would interpret, by spaces.
std::string one_line(std::string input, std::size_t max_bytes = 200);
// Returns the words as a shell would need them.
std::string quoted_command(const std::vector<std::string>& command);

}  // namespace troupe::text
