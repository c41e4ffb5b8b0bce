// Splits a file at record boundaries into parts of a few MiB. Every read gives the same parts.
//
// Owner: the reader. Thread: one at a time. Errors: as TextFile; InvalidArgument if a CSV column is missing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/data/read/json_member.h"
#include "actors/data/read/json_syntax.h"
#include "actors/data/read/records.h"
#include "actors/data/read/text_file.h"

namespace troupe::data {

inline constexpr std::size_t kPart = 2 << 20;

struct Part {
  std::string text;
  Layout layout;
  std::uint64_t lines_before = 0;  // The lines skipped since the previous part, such as titles and headers.
  bool is_last = false;
  std::uint64_t read = 0;  // The bytes of the file that have been read so far.
  std::vector<std::string> warnings;
};

class Parts {
 public:
  Parts(const File& file, const detail::Settings& settings);
  // Throws if the first lines show that a CSV file lacks the column. Call it before next().
  void check_header() const;
  Part next();  // Returns an empty part after the last one. Tables have no parts.
  // Returns whether the file can be split at any offset, so that each node can read its own piece.
  bool has_free_lines() const;
  bool is_local_table() const { return file_.is_local_table(); }
  const Layout& layout() const { return layout_; }
  Format stored_format() const { return file_.container().value_or(layout_.format); }

 private:
  std::uint64_t skip();
  bool read_more();
  std::size_t parse_header(std::string_view text, Layout& layout) const;

  std::string path_, text_;
  TextFile file_;
  Layout layout_;
  std::optional<JsonMember> member_;
  std::optional<JsonFlattener> flattener_;
  bool has_begun_ = false, has_ended_ = false, skips_ = false;
  bool is_in_line_ = false;  // The skipped text ends inside a line that is not blank.
};

// Returns the lines that start in a byte range of a file, without a BOM.
std::string read_lines(const std::string& path, std::uint64_t begin, std::uint64_t end);

}  // namespace troupe::data
