// Turns the rows of a CSV file into records.
#include <fmt/core.h>

#include <algorithm>

#include "actors/data/read/records.h"
#include "actors/data/text/utf8.h"
#include "core/text/csv.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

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

// Invalid UTF-8 is left as it is, so that it is reported.
std::string row_as_json(std::string_view row, const std::vector<std::string>& cells, const Layout& layout) {
  if (!is_utf8(row)) return std::string(row);
  std::string json;
  for (std::size_t i = 0; i < layout.cells; ++i) {
    json += i == 0 ? '{' : ',';
    text::append_json(json, layout.names[i]);
    json += ':';
    if (i >= cells.size()) {
      json += "null";
      continue;
    }
    bool has_space = i > 0 && layout.is_spaced && cells[i].starts_with(' ');
    text::append_json(json, std::string_view(cells[i]).substr(has_space ? 1 : 0));
  }
  return json + '}';
}

}  // namespace

std::size_t read_row(std::string_view text, std::size_t at, const Layout& layout,
                     std::vector<std::string>& cells) {
  return text::read_csv_row(text, at, layout.separator, layout.quoting != Quoting::none, cells);
}

std::size_t end_of_open_row(std::string_view text, std::size_t at, const Layout& layout) {
  std::vector<std::string> cells;
  (void)read_row(text, at, layout, cells);
  std::uint64_t lines = 1;
  for (const std::string& cell : cells) lines += lines_in(cell);
  for (; lines > 0 && at < text.size(); --lines) (void)next_line(text, at);
  return std::min(at, text.size());
}

std::size_t end_of_rows(std::string_view text, const Layout& layout) {
  std::vector<std::string> cells;
  std::size_t end = 0;
  for (std::size_t at = 0; at < text.size() && at != text.npos; at = read_row(text, at, layout, cells))
    end = at;
  // The last row may continue after this text.
  std::size_t last = read_row(text, end, layout, cells);
  return last != text.npos && !text.empty() && text.back() == '\n' ? last : end;
}

void each_row(std::string_view text, const Layout& layout, const OnRecord& on_record) {
  std::vector<std::string> cells;
  std::uint64_t line = 0;
  for (std::size_t at = 0; at < text.size();) {
    std::size_t end = read_row(text, at, layout, cells);
    if (end == text.npos || cells.empty()) {  // An open quote would swallow the remaining rows.
      if (end == text.npos) end = end_of_open_row(text, at, layout);
      on_record({std::string(text.substr(at, end - at)), line, "the row has an unterminated quote"});
    } else if (may_be_unquoted_rows(text.substr(at, end - at), layout)) {
      on_record({std::string(text.substr(at, end - at)), line,
                 "quotes join several lines that each look like a row; set ReadOptions().quoting() to "
                 "Quoting::none if quotes are ordinary text, or to Quoting::standard if they enclose fields "
                 "(in a pipeline file, set read.quoting to none or standard)"});
    } else if (std::any_of(cells.begin(), cells.end(), [](auto& cell) { return !is_blank(cell); })) {
      while (cells.size() > layout.cells && is_blank(cells.back())) cells.pop_back();
      if (!layout.has_fields && layout.is_spaced && layout.cell < cells.size() &&
          cells[layout.cell].starts_with(' '))
        cells[layout.cell].erase(0, 1);
      bool is_short = cells.size() < layout.cells;
      if (cells.size() > layout.cells || (!layout.has_fields && layout.cell >= cells.size()))
        on_record({std::string(text.substr(at, end - at)), line,
                   fmt::format("the row has {} fields, but the header has {}", cells.size(), layout.cells)});
      else if (layout.has_fields)
        on_record({row_as_json(text.substr(at, end - at), cells, layout), line, {}, is_short});
      else
        on_record({std::move(cells[layout.cell]), line, {}, is_short});
    }
    line += lines_in(text.substr(at, end - at));
    at = end;
  }
}

}  // namespace troupe::data
