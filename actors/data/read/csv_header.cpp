// Finds the header and the separator of a CSV file.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "actors/data/read/records.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMaxShownHeaderBytes = 300;

// Some files have their headers in capitals.
bool is_named(std::string_view cell, const std::string& column) {
  return text::lowercase(text::trim(cell)) == text::lowercase(column);
}

// Prefers the exact name to a name in another case.
std::vector<std::string>::const_iterator find_column(const std::vector<std::string>& cells,
                                                     const std::string& column) {
  auto exact = std::ranges::find(cells, column, text::trim);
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
    while (!cells.empty() && std::string(text::trim(cells.back())).empty()) cells.pop_back();
    if (cells.size() > 1 && header.first_row.empty())
      for (auto& cell : cells)
        (header.first_row += header.first_row.empty() ? "" : ", ") += std::string(text::trim(cell));
    auto column = find_column(cells, header.layout.column);
    if (column == cells.end()) {
      width_above = cells.empty() ? 0 : std::max(width_above, cells.size());
      auto filled =
          static_cast<std::size_t>(std::ranges::count_if(cells, [](auto& cell) { return !is_blank(cell); }));
      filled_above = cells.empty() ? 0 : std::max(filled_above, filled);
      continue;
    }
    std::size_t above = std::ranges::any_of(cells, text::is_digits) ? width_above : filled_above;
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

// Sets the separator with which most of the first rows have the same number of cells, and that number.
void choose_separator(std::string_view text, Layout& layout) {
  Layout candidate = layout;
  std::pair<std::size_t, std::size_t> best{0, 1};  // The number of rows, and their width.
  for (char separator : {layout.separator, ',', ';', '\t', '|'}) {
    if (layout.has_fixed_separator && separator != layout.separator) continue;
    candidate.separator = separator;
    std::map<std::size_t, std::size_t> rows_by_width;
    std::vector<std::string> cells;
    for (std::size_t at = 0, row = 0; row < kMaxHeaderRow && at < text.size(); ++row) {
      at = read_row(text, at, candidate, cells);
      if (at != text.npos) ++rows_by_width[cells.size()];
    }
    for (auto [width, rows] : rows_by_width) {
      bool is_expected = layout.names.empty() || width == layout.names.size();
      if (width < 2 || !is_expected || rows < rows_by_width[1] || std::pair(rows, width) <= best) continue;
      best = {rows, width};
      layout.separator = separator;
    }
  }
  layout.cells = static_cast<std::uint32_t>(best.second);
}

// In prose, a space follows each semicolon.
bool is_punctuation(std::string_view text, char separator) {
  std::size_t at = 0;
  std::string_view line = next_line(text, at);
  std::size_t found = line.find(separator);
  for (std::size_t next = found; next != line.npos; next = line.find(separator, next + 1))
    if (!line.substr(next + 1).starts_with(' ')) return false;
  return separator == ';' && found != line.npos;
}

// Names empty and repeated columns as pandas does.
std::vector<std::string> unique_names(const std::vector<std::string>& cells) {
  std::vector<std::string> names;
  std::map<std::string, std::size_t> uses;
  for (const std::string& cell : cells) {
    std::string name =
        is_blank(cell) ? fmt::format("Unnamed: {}", names.size()) : std::string(text::trim(cell));
    while (std::size_t earlier = uses[name]++) name += fmt::format(".{}", earlier);
    names.push_back(std::move(name));
  }
  return names;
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
    if (names.empty()) names = header.first_row.substr(0, kMaxShownHeaderBytes);
    is_in_table |= header.is_in_table;
    if (header.layout.cells > best.layout.cells) best = std::move(header);
  }
  if (names.empty()) names = text::trim(begin.substr(0, std::min(begin.find('\n'), kMaxShownHeaderBytes)));
  if (best.end == 0)
    throw_invalid(
        "has no column \"{}\" in its {}: {}; select a column with "
        "ReadOptions().column(){}",
        layout.column, is_in_table ? "header" : fmt::format("first {} rows, which start with", kMaxHeaderRow),
        names, is_in_table ? ", or add an empty row after that row if it is a title" : "");
  layout = best.layout;
  return best.end;
}

std::size_t read_any_header(std::string_view begin, Layout& layout) {
  const char default_separator = layout.separator;
  choose_separator(begin, layout);
  std::vector<std::string> cells;
  for (std::size_t at = 0, row = 0; row < kMaxHeaderRow && at < begin.size(); ++row) {
    at = read_row(begin, at, layout, cells);
    if (at == begin.npos) break;
    // A row such as "prompt" is the header of a single column, whose values can contain a separator.
    bool is_column_name =
        cells.size() == 1 && (is_named(cells[0], layout.column) ||
                              cells[0].find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string::npos);
    is_column_name |= cells.size() == 1 && layout.separator != default_separator &&
                      is_punctuation(begin.substr(at), layout.separator);
    while (!cells.empty() && is_blank(cells.back())) cells.pop_back();
    bool is_title = cells.size() == 1 && layout.cells > 1 && !is_column_name;
    if (is_column_name && !cells.empty()) layout.separator = default_separator;
    if (cells.empty() || is_title) continue;
    layout.cells = static_cast<std::uint32_t>(cells.size());
    layout.is_spaced = cells.size() > 1 && cells[1].starts_with(' ');
    layout.names = unique_names(cells);
    return at;
  }
  throw_invalid("has no header in its first {} rows; if it has none, set column_names", kMaxHeaderRow);
}

void apply_column_names(std::string_view begin, Layout& layout) {
  choose_separator(begin, layout);
  layout.cells = static_cast<std::uint32_t>(layout.names.size());
  if (layout.has_fields) return;
  auto column = find_column(layout.names, layout.column);
  if (column == layout.names.cend())
    throw_invalid(fmt::format("has no column \"{}\": column_names() is {}", layout.column,
                              fmt::join(layout.names, ", ")));
  layout.cell = static_cast<std::uint32_t>(column - layout.names.cbegin());
}

}  // namespace troupe::data
