// Parses CSV (RFC 4180) as spreadsheets write it. The functions are pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::text {

// Returns a tab for a name that ends with .tsv, and a comma for any other name.
char csv_separator_for(std::string_view file_name);

// Returns the position after the row that starts at `at`, or npos if a quote is still open at the end of the
// text. A row whose quote would swallow the following rows ends with its line, and has no cells.
std::size_t read_csv_row(std::string_view text, std::size_t at, char separator, bool has_quoting,
                         std::vector<std::string>& cells);

}  // namespace troupe::text
