// From text to records: where they end, and what they say. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/detail/data_chain.h"

namespace troupe::data {

inline constexpr std::size_t kMaxRecord = 16 << 20;  // a longer one is broken
inline constexpr std::size_t kMaxHeaderRow = 20;     // A CSV header must be within this many rows.

// How the records of a file lie in its text.
struct Layout {
  Format format = Format::text;
  Unit unit = Unit::line;
  std::string column;
  char separator = ',';               // of CSV: between cells
  std::uint32_t cell = 0, cells = 0;  // the text's place in a row, and how many it has
  bool is_spaced = false;  // the header has a space behind the separator, so that is no part of a text
  Quoting quoting = Quoting::automatic;
  bool has_fields = false;         // CSV and JSON give whole JSON objects instead of one column.
  std::vector<std::string> names;  // The CSV columns, from the header or from the settings.
  std::string partition;           // File::partition
};

struct RawRecord {
  std::string text;
  std::uint64_t line = 0;  // from 0, in the text that it is from
  std::string problem;     // not empty: it is broken, and this is what is there
};
using OnRecord = std::function<void(RawRecord&& record)>;

// Returns whether the first row looks like a CSV header that has the column.
bool starts_with_header(std::string_view text, const Layout& layout);
// Of CSV: finds the header, below a title or not, and what separates cells. Gives how long text is up to its
// end. InvalidArgument: no row has the column.
std::size_t read_header(std::string_view begin, Layout& layout);

// Like read_header(), but for a file whose columns are not known. Skips title rows, which have one cell.
std::size_t read_any_header(std::string_view begin, Layout& layout);
// Finds the separator of a CSV file without a header. InvalidArgument: layout.names lacks the column.
void apply_column_names(std::string_view begin, Layout& layout);

// Where the last record ends that ends in the text; 0: none does.
std::size_t end_of_records(std::string_view text, const Layout& layout);
// Of text that begins and ends with a record.
void each_record(std::string_view text, const Layout& layout, const OnRecord& on_record);

// Behind the row that begins there; npos: it does not end in this text. A text that ends ends its last row.
// One whose quote would swallow the rows behind it ends with its line, and has no cells.
std::size_t read_row(std::string_view text, std::size_t at, const Layout& layout,
                     std::vector<std::string>& cells);

// Returns where a row is cut off that does not end in this text: after the line on which its last cell
// starts.
std::size_t end_of_open_row(std::string_view text, std::size_t at, const Layout& layout);

// Of each format.
void each_row(std::string_view text, const Layout& layout, const OnRecord& on_record);
void each_json_line(std::string_view text, const Layout& layout, const OnRecord& on_record);
std::size_t end_of_rows(std::string_view text, const Layout& layout);

// The next line, without its end; `at` is behind it then.
std::string_view next_line(std::string_view text, std::size_t& at);
std::string without_returns(std::string text);  // \n for \r\n
std::uint64_t lines_in(std::string_view text);  // that end

// From the end: lines begin with spaces more often than they end so.
inline bool is_blank(std::string_view text) {
  while (!text.empty() && (text.back() == ' ' || (text.back() >= '\t' && text.back() <= '\r')))
    text.remove_suffix(1);
  return text.empty();
}

}  // namespace troupe::data
