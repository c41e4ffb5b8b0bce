// Small operations on text. They are pure, and do not depend on the locale.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace troupe::text {

// Removes spaces, tabs and line breaks from both ends.
std::string_view trim(std::string_view input);
std::string lowercase(std::string_view input);  // Only ASCII letters change.
// Keeps empty parts, except after the last separator.
std::vector<std::string> split(std::string_view input, char separator);

// Returns, for example, "1 job" or "3 jobs".
std::string count_of(std::size_t count, const char* singular, const char* plural);
// Replaces control characters, which a terminal would interpret, by spaces.
std::string one_line(std::string input, std::size_t max_bytes = 200);
// Returns the words as a shell would need them.
std::string quoted_command(const std::vector<std::string>& command);

}  // namespace troupe::text
