#include "actors/serve/openai/json_object.h"

#include <algorithm>
#include <charconv>

namespace troupe::serve {
namespace {

constexpr std::size_t kNoEnd = std::string_view::npos;

void skip_space(std::string_view& text) {
  while (!text.empty() && (text[0] == ' ' || text[0] == '\t' || text[0] == '\r' || text[0] == '\n'))
    text.remove_prefix(1);
}

bool skip_symbol(std::string_view& text, char symbol) {
  skip_space(text);
  if (!text.starts_with(symbol)) return false;
  text.remove_prefix(1);
  return true;
}

// Returns the position of the quote that closes the string which opens at `at`.
std::size_t closing_quote(std::string_view text, std::size_t at) {
  while ((at = text.find('"', at + 1)) != kNoEnd) {
    std::size_t backslashes = at - 1 - text.find_last_not_of('\\', at - 1);
    if (backslashes % 2 == 0) break;
  }
  return at;
}

// Returns the size of the value at the start of the text.
std::size_t value_size(std::string_view text) {
  if (text.empty() || std::string_view("\"[{").find(text[0]) == kNoEnd)
    return text.find_first_of(",} \t\r\n");
  std::size_t depth = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') at = closing_quote(text, at);
    if (at == kNoEnd) break;
    if (text[at] == '[' || text[at] == '{') ++depth;
    if (text[at] == ']' || text[at] == '}') --depth;
    if (depth == 0) return at + 1;
  }
  return kNoEnd;
}

// Returns an empty string if the text does not start with a complete value.
std::string_view take_json_value(std::string_view& text) {
  skip_space(text);
  std::size_t size = value_size(text);
  if (size == kNoEnd) return {};
  std::string_view value = text.substr(0, size);
  text.remove_prefix(size);
  return value;
}

}  // namespace

std::optional<JsonObject> JsonObject::parse(std::string_view text) {
  JsonObject out;
  if (!skip_symbol(text, '{')) return std::nullopt;
  constexpr std::size_t kUsualFields = 8;
  out.fields_.reserve(kUsualFields);
  while (!skip_symbol(text, '}')) {
    if (!out.fields_.empty() && !skip_symbol(text, ',')) return std::nullopt;
    std::string_view name = take_json_value(text);
    if (!name.starts_with('"') || !skip_symbol(text, ':')) return std::nullopt;
    std::string_view value = take_json_value(text);
    if (value.empty()) return std::nullopt;
    out.fields_.emplace_back(name.substr(1, name.size() - 2), value);
  }
  skip_space(text);
  return text.empty() ? std::optional(std::move(out)) : std::nullopt;
}

std::string_view JsonObject::get(std::string_view name) const {
  for (auto field = fields_.rbegin(); field != fields_.rend(); ++field)
    if (field->first == name) return field->second;
  return {};
}

bool JsonObject::has(std::string_view name) const {
  std::string_view value = get(name);
  return !value.empty() && value != "null";
}

std::optional<std::uint64_t> JsonObject::get_count(std::string_view name) const {
  std::string_view value = get(name);
  std::uint64_t count = 0;
  auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), count);
  return error == std::errc() && end == value.data() + value.size() ? std::optional(count) : std::nullopt;
}

void JsonObject::set(std::string_view name, std::string_view json) {
  bool is_present = false;
  for (auto& field : fields_) {
    if (field.first != name) continue;
    field.second = json;
    is_present = true;
  }
  if (!is_present) fields_.emplace_back(name, json);
}

void JsonObject::erase(std::string_view name) {
  std::erase_if(fields_, [&](const auto& field) { return field.first == name; });
}

std::string JsonObject::dump() const {
  std::size_t size = 2;
  for (const auto& [name, value] : fields_) size += name.size() + value.size() + 4;
  std::string out = "{";
  out.reserve(size);
  for (const auto& [name, value] : fields_)
    out.append(out.size() == 1 ? "\"" : ",\"").append(name).append("\":").append(value);
  out += '}';
  return out;
}

}  // namespace troupe::serve
