// Splits text into records and parses them. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/detail/data_chain.h"

namespace troupe::data {

inline constexpr std::size_t kMaxRecordBytes = 16 << 20;  // A longer record is malformed.
inline constexpr std::size_t kMaxHeaderRow = 20;          // A CSV header must be within this many rows.

// Describes how the records of a file are arranged in its text.
struct Layout {
  Format format = Format::text;
  Unit unit = Unit::line;
  std::string column;
  char separator = ',';               // Between CSV cells.
  std::uint32_t cell = 0, cells = 0;  // The index of the text's column, and the number of columns.
  bool is_spaced = false;  // The header has a space after each separator, so that space is not data.
  Quoting quoting = Quoting::automatic;
  bool has_fields = false;           // CSV and JSON give whole JSON objects instead of one column.
  std::vector<std::string> names;    // The CSV columns, from the header or from the settings.
  std::string partition;             // File::partition
  bool has_fixed_separator = false;  // The settings name it, so the rows are not checked for another one.
};

struct RawRecord {
  std::string text;
  std::uint64_t line = 0;  // Starts at 0 in the text that contains the record.
  std::string problem;     // Unless it is empty, the record is malformed and `text` is its raw content.
  bool is_short = false;   // A CSV row has fewer cells than the header.
};
using OnRecord = std::function<void(RawRecord&& record)>;

// Returns whether the first row looks like a CSV header that has the column.
bool starts_with_header(std::string_view text, const Layout& layout);
// Finds the CSV header, which may be below a title. Returns the position after the header.
// Throws InvalidArgument if no row has the column, or if the rows have another separator.
std::size_t read_header(std::string_view begin, Layout& layout);

// Like read_header(), but for a file whose columns are not known. Skips title rows, which have one cell.
std::size_t read_any_header(std::string_view begin, Layout& layout);
// For a CSV file without a header. InvalidArgument: layout.names lacks the column.
void apply_column_names(std::string_view begin, Layout& layout);

// Returns the end of the last complete record, or 0 if there is none.
std::size_t end_of_records(std::string_view text, const Layout& layout);
// The text must begin and end at record boundaries.
void each_record(std::string_view text, const Layout& layout, const OnRecord& on_record);

// Calls text::read_csv_row() with the separator and the quoting of the layout.
std::size_t read_row(std::string_view text, std::size_t at, const Layout& layout,
                     std::vector<std::string>& cells);

// Returns where to cut off an unterminated row: after the line on which its last cell starts.
std::size_t end_of_open_row(std::string_view text, std::size_t at, const Layout& layout);

// These implement each_record() for one format.
void each_row(std::string_view text, const Layout& layout, const OnRecord& on_record);
void each_json_line(std::string_view text, const Layout& layout, const OnRecord& on_record);
std::size_t end_of_rows(std::string_view text, const Layout& layout);

// Returns the next line without its line break, and advances `at` past it.
std::string_view next_line(std::string_view text, std::size_t& at);
std::string without_returns(std::string text);  // Replaces \r\n with \n.
std::uint64_t lines_in(std::string_view text);  // Counts only complete lines.

// Scans backward, because lines begin with spaces more often than they end with them.
inline bool is_blank(std::string_view text) {
  while (!text.empty() && (text.back() == ' ' || (text.back() >= '\t' && text.back() <= '\r')))
    text.remove_suffix(1);
  return text.empty();
}

}  // namespace troupe::data
