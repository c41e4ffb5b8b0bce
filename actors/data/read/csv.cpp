// Cells and rows (RFC 4180), as spreadsheets write them.
#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "actors/data/read/records.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

constexpr int kMostTitle = 20;  // rows above the header
constexpr std::size_t kMostNames = 300;

// Where the quote ends that begins there; npos: not in this text.
std::size_t end_of_quote(std::string_view text, std::size_t at, std::string& cell) {
  for (;; cell += '"') {
    std::size_t quote = text.find('"', ++at);
    if (quote == text.npos) return text.npos;
    cell += text.substr(at, quote - at);
    at = quote + 1;
    if (at == text.size() || text[at] != '"') return at;
  }
}

// Behind the row that begins there; npos: it does not end in this text. A text that ends ends its last row.
// One whose quote would swallow the rows behind it ends with its line, and has no cells.
std::size_t read_row(std::string_view text, std::size_t at, char separator, std::vector<std::string>& cells) {
  auto end_of_cell = [&](std::size_t from) {
    while (from < text.size() && text[from] != separator && text[from] != '\n') ++from;
    return from;
  };
  for (cells.clear();;) {
    std::size_t first = text.find_first_not_of(' ', at), end = end_of_cell(at);
    std::string cell(text.substr(at, end - at)), quoted;
    if (cell.ends_with('\r')) cell.pop_back();
    if (first < end && text[first] == '"') {
      std::size_t behind = end_of_quote(text, first, quoted);
      if (behind == text.npos) return behind;
      if (is_blank(text.substr(behind, end_of_cell(behind) - behind))) {
        cell = without_returns(std::move(quoted));
        end = end_of_cell(behind);
      } else if (quoted.find('\n') != quoted.npos) {
        cells.clear();
        return text.find('\n', at) + 1;
      }  // else the quotes are part of the text: "Yes" she said
    }
    cells.push_back(std::move(cell));
    at = end;
    if (at == text.size() || text[at++] != separator) return at;
  }
}

std::string trimmed(std::string_view cell) {
  std::size_t begin = cell.find_first_not_of(" \t\r"), end = cell.find_last_not_of(" \t\r");
  return begin == cell.npos ? std::string() : std::string(cell.substr(begin, end + 1 - begin));
}

// Headers are written in capitals here and there.
bool is_named(std::string_view cell, const std::string& column) {
  std::string name = trimmed(cell);
  return std::equal(name.begin(), name.end(), column.begin(), column.end(),
                    [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); });
}

}  // namespace

std::size_t read_header(std::string_view begin, Layout& layout) {
  std::vector<std::string> cells;
  std::string names;
  std::size_t found = 0;
  for (char separator : {layout.separator, ',', ';', '\t', '|'}) {
    std::size_t at = 0;
    for (int row = 0; row < kMostTitle && at < begin.size(); ++row) {
      at = read_row(begin, at, separator, cells);
      if (at == begin.npos) break;
      while (!cells.empty() && trimmed(cells.back()).empty()) cells.pop_back();
      if (cells.size() > 1 && names.empty())
        for (auto& cell : cells) (names += names.empty() ? "" : ", ") += trimmed(cell);
      auto column =
          std::find_if(cells.begin(), cells.end(), [&](auto& cell) { return is_named(cell, layout.column); });
      if (column == cells.end()) continue;
      if (cells.size() > layout.cells) {
        layout.separator = separator;
        layout.cell = static_cast<std::uint32_t>(column - cells.begin());
        layout.cells = static_cast<std::uint32_t>(cells.size());
        layout.is_spaced = layout.cell > 0 && column->starts_with(' ');
        found = at;
      }
      break;
    }
  }
  if (found == 0)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("has no column \"{}\" in its first {} rows, which start with: {}; select "
                                    "a column with ReadOptions().column()",
                                    layout.column, kMostTitle, names.substr(0, kMostNames))));
  return found;
}

std::size_t end_of_rows(std::string_view text, const Layout& layout) {
  std::vector<std::string> cells;
  std::size_t end = 0;
  for (std::size_t at = 0; at < text.size() && at != text.npos;
       at = read_row(text, at, layout.separator, cells))
    end = at;
  // The last row may go on behind this text.
  std::size_t last = read_row(text, end, layout.separator, cells);
  return last != text.npos && !text.empty() && text.back() == '\n' ? last : end;
}

void each_row(std::string_view text, const Layout& layout, const OnRecord& on_record) {
  std::vector<std::string> cells;
  std::uint64_t line = 0;
  for (std::size_t at = 0; at < text.size();) {
    std::size_t end = read_row(text, at, layout.separator, cells);
    if (end == text.npos || cells.empty()) {  // or the whole rest would be one cell
      if (end == text.npos) end = std::min(text.find('\n', at), text.size() - 1) + 1;
      on_record({std::string(text.substr(at, end - at)), line, "the row has an unterminated quote"});
    } else if (std::any_of(cells.begin(), cells.end(), [](auto& cell) { return !is_blank(cell); })) {
      while (cells.size() > layout.cells && is_blank(cells.back())) cells.pop_back();
      if (layout.is_spaced && layout.cell < cells.size() && cells[layout.cell].starts_with(' '))
        cells[layout.cell].erase(0, 1);
      if (cells.size() != layout.cells)
        on_record({std::string(text.substr(at, end - at)), line,
                   fmt::format("the row has {} fields, but the header has {}", cells.size(), layout.cells)});
      else
        on_record({std::move(cells[layout.cell]), line, {}});
    }
    line += lines_in(text.substr(at, end - at));
    at = end;
  }
}

}  // namespace troupe::data
