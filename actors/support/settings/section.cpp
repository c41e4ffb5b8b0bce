#include "actors/support/settings/section.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <numeric>
#include <set>

#include "actors/support/checked.h"
#include "core/base/labels.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::settings {
namespace {

using Kind = YamlNode::Kind;

std::size_t distance(const std::string& a, const std::string& b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t diagonal = row[0]++;
    for (std::size_t j = 0; j < b.size(); ++j) {
      std::size_t change = diagonal + (a[i] != b[j] ? 1 : 0);
      diagonal = row[j + 1];
      row[j + 1] = std::min({change, diagonal + 1, row[j] + 1});
    }
  }
  return row.back();
}

template <class T>
std::optional<T> whole(const std::string& text) {
  if (text.starts_with("+-")) return {};
  const char* from = text.c_str() + (text[0] == '+' ? 1 : 0);
  const char* end = text.c_str() + text.size();
  T out{};
  auto [at, error] = std::from_chars(from, end, out);
  if (error != std::errc() || at != end || from == end) return {};
  return out;
}

// Parses a hexadecimal or binary integer, such as 0x10 or -0b11.
std::optional<std::int64_t> prefixed_integer(std::string text) {
  if (text.starts_with('+')) text.erase(0, 1);
  std::size_t prefix = text.starts_with('-') ? 1 : 0;
  int base = text.compare(prefix, 2, "0x") == 0 ? 16 : text.compare(prefix, 2, "0b") == 0 ? 2 : 0;
  if (base == 0 || text.find('-', 1) != text.npos) return {};
  text.erase(prefix, 2);
  std::int64_t number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

// YAML 1.1 allows underscores between the digits of a number, as in 1_000_000.
std::string without_digit_separators(std::string text) {
  std::size_t first = text.find_first_not_of("+-");
  if (first != text.npos && std::isdigit(static_cast<unsigned char>(text[first])) != 0) std::erase(text, '_');
  return text;
}

std::string joined(const std::vector<const char*>& names) {
  std::string all;
  for (const char* name : names) all += (all.empty() ? "" : ", ") + std::string(name);
  return all;
}

}  // namespace

std::string suggestion(const std::string& wrong, const std::vector<std::string>& candidates) {
  std::string best;
  // Two edits turn a short word into an unrelated one, such as "ship" into "pip".
  const std::size_t letters = wrong.size() - std::min(wrong.find_first_not_of('-'), wrong.size());
  std::size_t min = std::min<std::size_t>(letters < 6 ? 2 : 3, letters);
  for (const auto& one : candidates) {
    bool has_swapped_letters = std::is_permutation(wrong.begin(), wrong.end(), one.begin(), one.end());
    if (std::size_t d = has_swapped_letters ? 1 : distance(wrong, one); d < min) {
      min = d;
      best = one;
    }
  }
  return best.empty() ? "" : "; did you mean " + best + "?";
}

Value to_value(const YamlNode& node) {
  if (node.kind == Kind::null) return {};
  if (node.kind != Kind::scalar) {
    std::string out;
    for (const YamlNode& one : node.items) out += (out.empty() ? "" : ",") + to_json(to_value(one));
    for (const auto& [key, value] : node.pairs)
      out += (out.empty() ? "" : ",") + quote_json(key.text) + ":" + to_json(to_value(value));
    return JsonText{node.kind == Kind::list ? "[" + out + "]" : "{" + out + "}"};
  }
  const std::string& text = node.text;
  if (node.quoted) return text;
  for (const char* yes : {"true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON"})
    if (text == yes) return true;
  for (const char* no : {"false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF"})
    if (text == no) return false;
  std::string digits = without_digit_separators(text);
  if (auto number = whole<std::int64_t>(digits)) return *number;
  if (auto number = prefixed_integer(digits)) return *number;
  if (text::is_one_of(text, {".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF"})) return HUGE_VAL;
  if (text::is_one_of(text, {"-.inf", "-.Inf", "-.INF"})) return -HUGE_VAL;
  if (text::is_one_of(text, {".nan", ".NaN", ".NAN"})) return std::nan("");
  std::size_t first = text.find_first_not_of("+-");
  bool is_word = first == text.npos || std::isalpha(static_cast<unsigned char>(text[first])) != 0;
  if (auto number = is_word ? std::optional<double>() : whole<double>(digits)) return *number;
  return text;
}

Section::Section(const YamlNode& node, std::string file, std::string where)
    : node_(node), file_(std::move(file)), where_(std::move(where)) {
  if (node_.kind != Kind::map) fail(fmt::format("{} must be a mapping of \"key: value\" pairs", where_));
  std::set<std::string> names;
  for (const auto& [key, value] : node_.pairs)
    if (!names.insert(key.text).second) fail(fmt::format("{} has the key {} twice", where_, key.text), key);
}

void Section::fail(const std::string& message, const YamlNode& at) const {
  int line = at.line != 0 ? at.line : node_.line;
  throw_failure(Error(ErrorKind::invalid_argument,
                      file_ + (line != 0 ? ":" + std::to_string(line) : std::string()) + ": " + message));
}

void Section::expect(const std::vector<const char*>& known, const std::vector<const char*>& unlisted) const {
  for (const auto& [key, value] : node_.pairs) {
    if (std::find(unlisted.begin(), unlisted.end(), key.text) != unlisted.end()) continue;
    if (std::find(known.begin(), known.end(), key.text) != known.end()) continue;
    std::string hint = suggestion(key.text, {known.begin(), known.end()});
    if (hint.empty()) hint = "; the valid keys are " + joined(known);
    fail(fmt::format("unknown key {} in {}{}", key.text, where_, hint), key);
  }
}

const YamlNode& Section::node(const std::string& key) const {
  static const YamlNode none;
  const YamlNode* found = node_.find(key);
  return found != nullptr ? *found : none;
}

bool Section::has(const char* key) const { return node(key).kind != Kind::null; }

std::string Section::text(const char* key, std::string otherwise) const {
  if (!has(key)) return otherwise;
  if (node(key).kind != Kind::scalar)
    fail(fmt::format("{} must be a single value, got a list or mapping", key), node(key));
  return node(key).text;
}

std::optional<double> Section::number(const char* key) const {
  if (!has(key)) return {};
  Value value = to_value(node(key));
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return static_cast<double>(*integer);
  if (const auto* number = std::get_if<double>(&value); number != nullptr && !std::isnan(*number))
    return *number;
  fail(fmt::format("{} must be a number, got \"{}\"{}", key, show(value),
                   node(key).quoted ? "; a value in quotes is text" : ""),
       node(key));
}

std::int64_t Section::integer(const char* key, std::int64_t otherwise, std::int64_t min,
                              std::int64_t max) const {
  if (!has(key)) return otherwise;
  Value value = to_value(node(key));
  const auto* number = std::get_if<std::int64_t>(&value);
  if (number == nullptr || *number < min || *number > max)
    fail(fmt::format("{} must be an integer {}, got \"{}\"", key,
                     max == INT64_MAX ? fmt::format(">= {}", min) : fmt::format("from {} to {}", min, max),
                     show(value)),
         node(key));
  return *number;
}

bool Section::boolean(const char* key, bool otherwise) const {
  if (!has(key)) return otherwise;
  Value value = to_value(node(key));
  if (const bool* boolean = std::get_if<bool>(&value)) return *boolean;
  fail(fmt::format("{} must be true or false, got \"{}\"", key, show(value)), node(key));
}

double Section::seconds(const char* key) const {
  if (text(key).empty()) return 0;
  Result<double> parsed = text::try_parse_seconds(text(key));
  if (!parsed) fail(fmt::format("{}: {}", key, parsed.error().message), node(key));
  return *parsed;
}

double Section::bytes(const char* key) const {
  if (text(key).empty()) return 0;
  Result<std::int64_t> parsed = text::try_parse_size(text(key));
  if (!parsed) fail(fmt::format("{}: {}", key, parsed.error().message), node(key));
  return static_cast<double>(*parsed);
}

std::string Section::choice(const char* key, const std::vector<const char*>& names) const {
  std::string chosen = text(key, *names.begin());
  if (std::find(names.begin(), names.end(), chosen) != names.end()) return chosen;
  fail(fmt::format("{} must be one of {}, got \"{}\"{}", key, joined(names), chosen,
                   suggestion(chosen, {names.begin(), names.end()})),
       node(key));
}

std::string describe_missing_time_unit(const std::string& field, const std::string& duration) {
  std::string number(text::trim(duration));
  char* end = nullptr;
  if (std::strtod(number.c_str(), &end) == 0 || *end != 0) return "";
  return fmt::format("{0}: expected a duration with a unit, such as {1}s or {1}min, got \"{1}\"", field,
                     duration);
}

std::string expand_home(const std::string& path) {
  const char* home = std::getenv("HOME");
  return home != nullptr && (path == "~" || path.starts_with("~/")) ? home + path.substr(1) : path;
}

YamlNode read_yaml_file(const std::string& path) {
  constexpr std::uint64_t kMaxBytes = 64 << 20;
  return parse_yaml(text::to_utf8(checked(read_file(path, kMaxBytes)), path), path);
}

std::vector<YamlNode> Section::items(const char* key) const {
  const YamlNode& value = node(key);
  if (value.kind == YamlNode::Kind::null) return {};
  std::vector<YamlNode> list = value.kind == YamlNode::Kind::list ? value.items : std::vector{value};
  for (const YamlNode& item : list) {
    if (item.kind != YamlNode::Kind::scalar)
      fail(fmt::format("{} must be a value or a list of values", key), item);
  }
  return list;
}

std::vector<std::string> Section::texts(const char* key) const {
  std::vector<std::string> list;
  for (const YamlNode& item : items(key)) list.push_back(item.text);
  return list;
}

std::vector<std::string> Section::paths(const char* key) const {
  std::vector<std::string> list = texts(key);
  std::ranges::transform(list, list.begin(), expand_home);
  return list;
}

std::int64_t Section::time_limit_ms(const char* key) const {
  std::int64_t milliseconds = std::llround(seconds(key) * 1000);
  if (std::string problem = describe_missing_time_unit(key, text(key)); !problem.empty())
    fail(problem, node(key));
  return milliseconds;
}

std::vector<std::string> Section::labels() const {
  std::vector<std::string> entries;
  if (!has("labels")) return entries;
  Section mapping = section("labels", "labels");
  for (const auto& [key, value] : mapping.all().pairs) {
    entries.push_back(key.text + "=" + value.text);
    if (std::string fault = fault_of_label(entries.back()); !fault.empty()) mapping.fail(fault, key);
  }
  return entries;
}

}  // namespace troupe::settings
