// Cells and rows (RFC 4180), as spreadsheets write them.
#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "actors/data/read/records.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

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
std::size_t read_row(std::string_view text, std::size_t at, const Layout& layout,
                     std::vector<std::string>& cells) {
  const char separator = layout.separator;
  auto end_of_cell = [&](std::size_t from) {
    while (from < text.size() && text[from] != separator && text[from] != '\n') ++from;
    return from;
  };
  for (cells.clear();;) {
    std::size_t first = text.find_first_not_of(' ', at), end = end_of_cell(at);
    std::string cell(text.substr(at, end - at)), quoted;
    if (cell.ends_with('\r')) cell.pop_back();
    if (layout.quoting != Quoting::none && first < end && text[first] == '"') {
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

bool is_integer(const std::string& cell) {
  return !cell.empty() && cell.find_first_not_of("0123456789") == cell.npos;
}

// Prefers the exact name to a name in another case.
std::vector<std::string>::const_iterator find_column(const std::vector<std::string>& cells,
                                                     const std::string& column) {
  auto exact = std::ranges::find(cells, column, trimmed);
  if (exact != cells.end()) return exact;
  return std::ranges::find_if(cells, [&](const std::string& cell) { return is_named(cell, column); });
}

struct CsvHeader {
  Layout layout;
  std::size_t end = 0;       // Zero if no header was found.
  std::string first_row;     // The first row that has several cells, for messages.
  bool is_in_table = false;  // The column's name occurs in a row that continues the rows above it.
};

CsvHeader find_header(std::string_view text, Layout layout, char separator, std::size_t max_rows) {
  layout.separator = separator;
  CsvHeader header{std::move(layout)};
  std::vector<std::string> cells;
  std::size_t width_above = 0;   // Of the widest row since the last empty row.
  std::size_t filled_above = 0;  // The same without empty cells, which a row of column groups has.
  std::size_t at = 0;
  for (std::size_t row = 0; row < max_rows && at < text.size(); ++row) {
    at = read_row(text, at, header.layout, cells);
    if (at == text.npos) break;
    while (!cells.empty() && trimmed(cells.back()).empty()) cells.pop_back();
    if (cells.size() > 1 && header.first_row.empty())
      for (auto& cell : cells) (header.first_row += header.first_row.empty() ? "" : ", ") += trimmed(cell);
    auto column = find_column(cells, header.layout.column);
    if (column == cells.end()) {
      width_above = cells.empty() ? 0 : std::max(width_above, cells.size());
      auto filled =
          static_cast<std::size_t>(std::ranges::count_if(cells, [](auto& cell) { return !is_blank(cell); }));
      filled_above = cells.empty() ? 0 : std::max(filled_above, filled);
      continue;
    }
    std::size_t above = std::ranges::any_of(cells, is_integer) ? width_above : filled_above;
    header.is_in_table = above > 1 && above >= cells.size();
    if (header.is_in_table) break;
    header.layout.cell = static_cast<std::uint32_t>(column - cells.begin());
    header.layout.cells = static_cast<std::uint32_t>(cells.size());
    header.layout.is_spaced = header.layout.cell > 0 && column->starts_with(' ');
    header.end = at;
    break;
  }
  return header;
}

// Returns whether a quoted row of a TSV file could also be several rows without quoting.
bool may_be_unquoted_rows(std::string_view row, const Layout& layout) {
  if (layout.quoting != Quoting::automatic || layout.separator != '\t' || layout.cells < 2) return false;
  std::size_t lines = 0;
  for (std::size_t at = 0; at < row.size();) {
    std::string_view line = next_line(row, at);
    if (line.empty()) continue;
    if (std::ranges::count(line, '\t') + 1 != layout.cells) return false;
    ++lines;
  }
  return lines > 1;
}

}  // namespace

bool starts_with_header(std::string_view text, const Layout& layout) {
  return std::ranges::any_of(std::string_view(",;\t|"), [&](char separator) {
    CsvHeader header = find_header(text, layout, separator, 1);
    // In prose, a space follows the comma.
    return header.layout.cells > 1 &&
           text.substr(0, header.end).find(std::string{separator, ' '}) == text.npos;
  });
}

std::size_t read_header(std::string_view begin, Layout& layout) {
  CsvHeader best{layout};
  std::string names;
  bool is_in_table = false;
  for (char separator : {layout.separator, ',', ';', '\t', '|'}) {
    CsvHeader header = find_header(begin, layout, separator, kMaxHeaderRow);
    if (names.empty()) names = header.first_row.substr(0, kMostNames);
    is_in_table |= header.is_in_table;
    if (header.layout.cells > best.layout.cells) best = std::move(header);
  }
  if (names.empty()) names = trimmed(begin.substr(0, std::min(begin.find('\n'), kMostNames)));
  if (best.end == 0)
    throw_failure(Error(
        ErrorKind::invalid_argument,
        fmt::format("has no column \"{}\" in its {}: {}; select a column with "
                    "ReadOptions().column(){}",
                    layout.column,
                    is_in_table ? "header" : fmt::format("first {} rows, which start with", kMaxHeaderRow),
                    names, is_in_table ? ", or add an empty row after that row if it is a title" : "")));
  layout = best.layout;
  return best.end;
}

std::size_t end_of_rows(std::string_view text, const Layout& layout) {
  std::vector<std::string> cells;
  std::size_t end = 0;
  for (std::size_t at = 0; at < text.size() && at != text.npos; at = read_row(text, at, layout, cells))
    end = at;
  // The last row may go on behind this text.
  std::size_t last = read_row(text, end, layout, cells);
  return last != text.npos && !text.empty() && text.back() == '\n' ? last : end;
}

void each_row(std::string_view text, const Layout& layout, const OnRecord& on_record) {
  std::vector<std::string> cells;
  std::uint64_t line = 0;
  for (std::size_t at = 0; at < text.size();) {
    std::size_t end = read_row(text, at, layout, cells);
    if (end == text.npos || cells.empty()) {  // or the whole rest would be one cell
      if (end == text.npos) end = std::min(text.find('\n', at), text.size() - 1) + 1;
      on_record({std::string(text.substr(at, end - at)), line, "the row has an unterminated quote"});
    } else if (may_be_unquoted_rows(text.substr(at, end - at), layout)) {
      on_record(
          {std::string(text.substr(at, end - at)), line,
           "quotes join several lines that each look like a row; set ReadOptions().quoting() to "
           "Quoting::none if quotes are ordinary text, or to Quoting::standard if they enclose fields"});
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
