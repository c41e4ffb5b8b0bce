#include "core/text/csv.h"

#include <utility>

#include "core/text/strings.h"

namespace troupe::text {
namespace {

// Returns the position after the quoted string that starts at `at`, or npos if it is unterminated.
std::size_t end_of_quote(std::string_view text, std::size_t at, std::string& cell) {
  for (;; cell += '"') {
    std::size_t quote = text.find('"', ++at);
    if (quote == text.npos) return text.npos;
    cell += text.substr(at, quote - at);
    at = quote + 1;
    if (at == text.size() || text[at] != '"') return at;
  }
}

}  // namespace

char csv_separator_for(std::string_view file_name) {
  return lowercase(file_name).ends_with(".tsv") ? '\t' : ',';
}

std::size_t read_csv_row(std::string_view text, std::size_t at, char separator, bool has_quoting,
                         std::vector<std::string>& cells) {
  auto end_of_cell = [&](std::size_t from) {
    while (from < text.size() && text[from] != separator && text[from] != '\n') ++from;
    return from;
  };
  for (cells.clear();;) {
    std::size_t first = text.find_first_not_of(' ', at), end = end_of_cell(at);
    std::string cell(text.substr(at, end - at)), quoted;
    if (cell.ends_with('\r')) cell.pop_back();
    if (has_quoting && first < end && text[first] == '"') {
      std::size_t behind = end_of_quote(text, first, quoted);
      if (behind == text.npos) return behind;
      if (trim(text.substr(behind, end_of_cell(behind) - behind)).empty()) {
        cell = std::move(quoted);
        end = end_of_cell(behind);
      } else if (quoted.find('\n') != quoted.npos) {
        cells.clear();
        return text.find('\n', at) + 1;
      }  // Otherwise, the quotes are part of the text, as in: "Yes" she said
    }
    cells.push_back(std::move(cell));
    at = end;
    if (at == text.size() || text[at++] != separator) return at;
  }
}

}  // namespace troupe::text
