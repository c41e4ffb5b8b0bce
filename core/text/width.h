// Measures UTF-8 text in terminal columns: an East Asian character takes two, and a combining mark none. The
// result does not depend on the process's locale. The functions are thread-safe.
#pragma once

#include <cstddef>
#include <string_view>

namespace troupe::text {

std::size_t display_width(std::string_view text);
// Returns the longest prefix that fits into the given number of columns.
std::string_view first_columns(std::string_view text, std::size_t columns);

}  // namespace troupe::text
