// Finds the header of a CSV file.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "actors/data/read/records.h"
#include "actors/data/text/utf8.h"
#include "actors/support/checked.h"
#include "core/text/json.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

constexpr std::size_t kMaxShownHeaderBytes = 300;
constexpr std::string_view kCommonSeparators = ",;\t|";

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

// Returns how many of the first rows have the most common width above one cell, and that width.
std::pair<std::size_t, std::size_t> table_shape(std::string_view text, Layout layout, char separator) {
  layout.separator = separator;
  std::map<std::size_t, std::size_t> rows_by_width;
  std::vector<std::string> cells;
  for (std::size_t at = 0, row = 0; row < kMaxHeaderRow && at < text.size(); ++row) {
    at = read_row(text, at, layout, cells);
    if (at != text.npos) ++rows_by_width[cells.size()];
  }
  std::pair<std::size_t, std::size_t> shape{0, 1};
  for (auto [width, rows] : rows_by_width) {
    bool is_expected = layout.names.empty() || width == layout.names.size();
    if (width > 1 && is_expected && rows >= rows_by_width[1]) shape = std::max(shape, {rows, width});
  }
  return shape;
}

// Otherwise, a file with semicolons would be read as one column, or be split at its decimal commas.
void check_separator(std::string_view text, const Layout& layout) {
  if (layout.has_fixed_separator) return;
  const auto own_shape = table_shape(text, layout, layout.separator);
  for (char other : kCommonSeparators) {
    const auto shape = table_shape(text, layout, other);
    // Commas are common in sentences and in numbers, so a comma loses a tie, and a tab wins it.
    bool fits_better = layout.separator == ',' ? shape >= own_shape : shape > own_shape;
    if (other == layout.separator || shape.first == 0 || !fits_better) continue;
    throw_invalid(
        "is read with the separator {0}, but its rows seem to use {1}; set the separator with read.separator "
        "in a pipeline file, ReadOptions().separator() in C++, or the delimiter of parse_options in Python",
        text::quote_json({&layout.separator, 1}), text::quote_json({&other, 1}));
  }
}

// Returns whether the first line has semicolons, and a space follows each of them, as in prose.
bool starts_with_prose(std::string_view text) {
  std::vector<std::string> parts = text::split(text.substr(0, text.find('\n')), ';');
  return parts.size() > 1 &&
         std::all_of(parts.begin() + 1, parts.end(), [](const auto& part) { return part.starts_with(' '); });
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
  return std::ranges::any_of(kCommonSeparators, [&](char separator) {
    CsvHeader header = find_header(text, layout, separator, 1);
    // In prose, a space follows the comma.
    return header.layout.cells > 1 &&
           text.substr(0, header.end).find(std::string{separator, ' '}) == text.npos;
  });
}

std::size_t read_header(std::string_view begin, Layout& layout) {
  CsvHeader header = find_header(begin, layout, layout.separator, kMaxHeaderRow);
  if (header.end > 0) {
    layout = std::move(header.layout);
    return header.end;
  }
  check_separator(begin, layout);
  std::string_view names = header.first_row;
  if (names.empty()) names = begin.substr(0, begin.find('\n'));
  throw_invalid("has no column \"{}\" in its {}: {}; select a column with ReadOptions().column(){}",
                layout.column,
                header.is_in_table ? "header" : fmt::format("first {} rows, which start with", kMaxHeaderRow),
                text::trim(names.substr(0, kMaxShownHeaderBytes)),
                header.is_in_table ? ", or add an empty row after that row if it is a title" : "");
}

std::size_t read_any_header(std::string_view begin, Layout& layout) {
  const std::size_t width = table_shape(begin, layout, layout.separator).second;
  std::vector<std::string> cells;
  for (std::size_t at = 0, row = 0; row < kMaxHeaderRow && at < begin.size(); ++row) {
    at = read_row(begin, at, layout, cells);
    if (at == begin.npos) break;
    // A row such as "prompt" is the header of a single column, whose values can contain a separator.
    bool is_column_name =
        cells.size() == 1 && (is_named(cells[0], layout.column) ||
                              cells[0].find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string::npos);
    is_column_name |=
        cells.size() == 1 && width == 1 && !cells[0].contains(';') && starts_with_prose(begin.substr(at));
    while (!cells.empty() && is_blank(cells.back())) cells.pop_back();
    bool is_title = cells.size() == 1 && width > 1 && !is_column_name;
    if (cells.empty() || is_title) continue;
    if (!is_column_name) check_separator(begin, layout);
    if (std::string_view header = begin.substr(0, at); !is_utf8(header))
      throw_invalid("has a header with {}", describe_invalid_utf8(header));
    layout.cells = static_cast<std::uint32_t>(cells.size());
    layout.is_spaced = cells.size() > 1 && cells[1].starts_with(' ');
    layout.names = unique_names(cells);
    return at;
  }
  throw_invalid("has no header in its first {} rows; if it has none, set column_names", kMaxHeaderRow);
}

void apply_column_names(std::string_view begin, Layout& layout) {
  check_separator(begin, layout);
  layout.cells = static_cast<std::uint32_t>(layout.names.size());
  if (layout.has_fields) return;
  auto column = find_column(layout.names, layout.column);
  if (column == layout.names.cend())
    throw_invalid(fmt::format("has no column \"{}\": column_names() is {}", layout.column,
                              fmt::join(layout.names, ", ")));
  layout.cell = static_cast<std::uint32_t>(column - layout.names.cbegin());
}

}  // namespace troupe::data
