#include "actors/data/read/json_syntax.h"

#include <fmt/core.h>

#include <algorithm>

#include "actors/data/read/records.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

constexpr std::string_view kJsonSpace = " \t\r\n";

std::string_view after_json_space(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(kJsonSpace), text.size()));
}

// Returns the position after the string that starts the text, or the size of the text if it does not end.
std::size_t json_string_end(std::string_view text) {
  std::size_t at = 1;
  while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2 : 1;
  return std::min(at + 1, text.size());
}

bool starts_json_object(std::string_view text) {
  if (!text.starts_with('{')) return false;
  text = after_json_space(text.substr(1));
  return text.starts_with('"') && after_json_space(text.substr(json_string_end(text))).starts_with(':');
}

// Returns the position after the bracket that closes the first one, or npos.
std::size_t json_value_end(std::string_view text) {
  std::size_t depth = 0;
  for (std::size_t at = 0; at < text.size();) {
    char next = text[at];
    at += next == '"' ? json_string_end(text.substr(at)) : 1;
    if (next == '[' || next == '{') ++depth;
    if ((next == ']' || next == '}') && --depth == 0) return at;
  }
  return text.npos;
}

}  // namespace

bool is_json_document(std::string_view head) {
  head = after_json_space(head);
  std::size_t line_end = 0;
  std::string_view line = next_line(head, line_end);
  if (head.starts_with('{')) return is_blank(line.substr(1)) && starts_json_object(head);
  if (!head.starts_with('[')) return false;
  // A complete array that further lines follow is the first line of a JSON Lines file.
  if (json_value_end(line) != line.npos) return line_end >= head.size() || is_blank(head.substr(line_end));
  return true;
}

bool has_json_records(std::string_view head) {
  head = after_json_space(head);
  if (head.starts_with('[')) return starts_json_object(after_json_space(head.substr(1)));
  if (!starts_json_object(head)) return false;
  std::size_t end = json_value_end(head);
  if (end == head.npos) return true;
  std::string_view rest = after_json_space(head.substr(end));
  return rest.empty() || rest.starts_with('{');
}

void JsonFlattener::fail(std::string_view problem) const {
  throw_invalid("{}:{}: {}", path_, input_line_, problem);
}

void JsonFlattener::end_line(std::string& out) {
  out += '\n';
  ++output_line_;
  in_record_ = false;
}

void JsonFlattener::add_in_string(char next, std::string& out) {
  if (next == '\n') fail("invalid JSON: a string contains a line break or has no closing quote");
  in_string_ = is_escaped_ || next != '"';
  is_escaped_ = !is_escaped_ && next == '\\';
  out += next;
}

void JsonFlattener::add(std::string_view text, std::string& out) {
  for (char next : text) {
    bool closes = next == ']' || next == '}';
    if (in_string_) {
      add_in_string(next, out);
    } else if (kJsonSpace.find(next) != kJsonSpace.npos) {
      input_line_ += next == '\n' ? 1 : 0;
      if (in_record_ && !out.ends_with(' ')) out += ' ';
    } else if (depth_ == 0 && next == '[' && !in_array_ && !in_record_) {
      in_array_ = true;
    } else if (depth_ == 0 && (closes || next == ',')) {
      if (!in_array_ || next == '}') fail(fmt::format("invalid JSON: unexpected \"{}\"", next));
      if (in_record_) end_line(out);
      in_array_ = next == ',';
    } else {
      while (!in_record_ && output_line_ < input_line_) end_line(out);
      out += next;
      in_record_ = true;
      in_string_ = next == '"';
      if (next == '[' || next == '{') ++depth_;
      if (closes && --depth_ == 0) end_line(out);
    }
  }
}

void JsonFlattener::finish() const {
  if (in_array_ || in_string_ || depth_ > 0) fail("the file is truncated: the JSON value does not end");
}

}  // namespace troupe::data
