#include <fmt/core.h>
#include <simdjson.h>

#include <algorithm>

#include "actors/data/read/record_json.h"
#include "actors/data/read/records.h"
#include "actors/data/text/utf8.h"

namespace troupe::data {
namespace {

// Converts a nested field such as doc.text to /doc/text.
std::string json_pointer_of(std::string field) {
  std::ranges::replace(field, '.', '/');
  return "/" + field;
}

// Returns the problem with the line, or an empty string.
std::string read_text(simdjson::dom::parser& parser, std::string_view line, const std::string& column,
                      std::string& text) {
  simdjson::dom::element record, value;
  if (!is_utf8(line)) return {};  // Invalid UTF-8 is reported later, as it is for plain text.
  auto error = parser.parse(line.data(), line.size()).get(record);
  const bool is_tagged = error != simdjson::SUCCESS;
  if (is_tagged) error = parser.parse(tag_python_values(line)).get(record);
  if (error != simdjson::SUCCESS) {
    bool is_part = line.find_first_not_of("[]{},") == line.npos;
    return is_part ? "the line is part of a multi-line JSON value; use `jq -c` to write one record per line"
                   : fmt::format("invalid JSON: {}", simdjson::error_message(error));
  }
  if (record.is_array()) return "the line is a JSON array; use `jq -c .[]` to write one record per line";
  if (!record.is_object()) return "the line is not a JSON object";
  if (record[column].get(value) != simdjson::SUCCESS &&
      record.at_pointer(json_pointer_of(column)).get(value) != simdjson::SUCCESS) {
    std::string names;
    for (auto field : simdjson::dom::object(record)) (names += names.empty() ? "" : ", ") += field.key;
    return fmt::format(
        "the record has no field \"{}\" (found: {}); select a field with ReadOptions().column()", column,
        names.empty() ? "none" : names);
  }
  std::string_view found;
  if (value.get(found) != simdjson::SUCCESS)
    return fmt::format("the field \"{}\" is not a string{}", column,
                       is_tagged ? ", or contains an unpaired surrogate" : "");
  text = found;
  return {};
}

}  // namespace

void each_json_line(std::string_view text, const Layout& layout, const OnRecord& on_record) {
  simdjson::dom::parser parser;
  std::uint64_t number = 0;
  for (std::size_t at = 0; at < text.size(); ++number) {
    std::string_view line = next_line(text, at);
    if (is_blank(line)) continue;
    RawRecord record{std::string(line), number, {}};
    if (!layout.has_fields && line.size() <= kMaxRecordBytes)
      record.problem = read_text(parser, line, layout.column, record.text);
    on_record(std::move(record));
  }
}

}  // namespace troupe::data
