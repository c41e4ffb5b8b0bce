// Converts JSON arrays and indented objects to the JSON Lines that the parser accepts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace troupe::data {

// Returns whether the start of a file shows JSON records that are not one per line: an array, or indented
// objects. Pure.
bool is_json_document(std::string_view head);
// Returns whether the start of a file shows JSON objects in any layout. Pure.
bool has_json_records(std::string_view head);

// Rewrites a stream of JSON arrays or indented objects so that each record is on one line. A record keeps its
// line number unless it shares a line with another record.
//
// Owner: the file's reader. Threads: one at a time. Errors: InvalidArgument if the structure is invalid.
class JsonFlattener {
 public:
  explicit JsonFlattener(std::string path) : path_(std::move(path)) {}
  void add(std::string_view text, std::string& out);
  void finish() const;

 private:
  void add_in_string(char next, std::string& out);
  void end_line(std::string& out);
  [[noreturn]] void fail(std::string_view problem) const;

  std::string path_;
  std::uint64_t input_line_ = 1;
  std::uint64_t output_line_ = 1;
  std::size_t depth_ = 0;  // The open brackets of the current record.
  bool in_array_ = false;
  bool in_record_ = false;
  bool in_string_ = false;
  bool is_escaped_ = false;
};

}  // namespace troupe::data
