#include "actors/data/read/json_syntax.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "actors/data/read/records.h"
#include "actors/support/checked.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

constexpr std::string_view kJsonSpace = " \t\r\n";
constexpr std::size_t kEscapeSize = 6;  // \uXXXX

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

// Returns the code unit of the \uXXXX escape that starts the text, or 0.
unsigned escaped_code_unit(std::string_view text) {
  unsigned unit = 0;
  if (text.size() >= kEscapeSize && text.starts_with("\\u"))
    std::from_chars(text.data() + 2, text.data() + kEscapeSize, unit, 16);
  return unit;
}

void append_without_lone_surrogates(std::string_view text, std::string& out) {
  while (!text.empty()) {
    unsigned kind = escaped_code_unit(text) & 0xFC00U;
    bool is_pair = kind == 0xD800 && (escaped_code_unit(text.substr(kEscapeSize)) & 0xFC00U) == 0xDC00;
    bool is_lone = !is_pair && (kind == 0xD800 || kind == 0xDC00);
    std::size_t size = text[0] == '\\' ? 2 : 1;
    if (is_pair) size = 2 * kEscapeSize;
    if (is_lone) size = kEscapeSize;
    out += is_lone ? "\\u0000" : text.substr(0, size);
    text.remove_prefix(std::min(size, text.size()));
  }
}

template <class Integer>
bool overflows(std::string_view digits) {
  Integer value = 0;
  auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  return error == std::errc::result_out_of_range && end == digits.data() + digits.size();
}

bool is_python_extension(std::string_view token) {
  if (token.starts_with('"')) {
    std::string cleaned;
    append_without_lone_surrogates(token, cleaned);
    return cleaned != token;
  }
  if (token == "NaN" || token == "Infinity" || token == "-Infinity") return true;
  return token.starts_with('-') ? overflows<std::int64_t>(token) : overflows<std::uint64_t>(token);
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

std::string without_python_extensions(std::string_view line) {
  std::string out;
  while (!line.empty()) {
    std::size_t size = std::min(line.find_first_not_of("0123456789"), line.size());
    if (size > 0) {
      out += line.substr(0, std::min<std::size_t>(size, 2));  // Two digits preserve an invalid leading zero.
    } else if (line[0] == '"') {
      size = json_string_end(line);
      append_without_lone_surrogates(line.substr(0, size), out);
    } else if (line.starts_with("NaN") || line.starts_with("Infinity")) {
      size = std::string_view(line[0] == 'N' ? "NaN" : "Infinity").size();
      out += "0 ";
    } else {
      size = 1;
      out += line[0];
    }
    line.remove_prefix(size);
  }
  return out;
}

std::string with_tagged_extensions(std::string_view line, std::string_view tag) {
  std::string out;
  while (!line.empty()) {
    std::size_t size = line[0] == '"'
                           ? json_string_end(line)
                           : std::clamp<std::size_t>(line.find_first_of("\"[]{},: \t\r\n"), 1, line.size());
    std::string_view token = line.substr(0, size);
    if (is_python_extension(token))
      out += fmt::format(R"({{"{}":{}}})", tag, text::quote_json(token));
    else
      out += token;
    line.remove_prefix(size);
  }
  return out;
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
