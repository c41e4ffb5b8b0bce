#include "actors/support/settings/section.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <numeric>
#include <set>

#include "troupe/errors.h"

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
  const char* from = text.c_str() + (text[0] == '+' ? 1 : 0);
  const char* end = text.c_str() + text.size();
  T out{};
  auto [at, error] = std::from_chars(from, end, out);
  if (error != std::errc() || at != end || from == end) return {};
  return out;
}

// "1h30m": a sum of numbers with units; none: it is something else.
std::optional<double> sum_of(const std::string& text,
                             const std::vector<std::pair<const char*, double>>& units) {
  double sum = 0;
  std::size_t at = 0;
  while (at < text.size()) {
    double number = 0;
    auto [after, error] = std::from_chars(text.data() + at, text.data() + text.size(), number);
    if (error != std::errc() || !(number >= 0)) return {};
    at = static_cast<std::size_t>(after - text.data());
    while (at < text.size() && text[at] == ' ') ++at;
    std::size_t end = at;
    while (end < text.size() && std::isalpha(static_cast<unsigned char>(text[end])) != 0) ++end;
    std::string unit = text.substr(at, end - at);
    auto known = std::find_if(units.begin(), units.end(), [&](const auto& one) { return one.first == unit; });
    if (known == units.end()) return {};
    sum += number * known->second;
    for (at = end; at < text.size() && text[at] == ' ';) ++at;
  }
  return sum;
}

}  // namespace

std::string suggestion(const std::string& wrong, const std::vector<std::string>& candidates) {
  std::string best;
  std::size_t least = std::min<std::size_t>(3, wrong.size());
  for (const auto& one : candidates) {
    if (std::size_t d = distance(wrong, one); d < least) {
      least = d;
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
  if (auto number = whole<std::int64_t>(text)) return *number;
  if (text == ".inf" || text == "+.inf") return HUGE_VAL;
  if (text == "-.inf") return -HUGE_VAL;
  bool is_word = text.empty() || std::isalpha(static_cast<unsigned char>(text[text[0] == '-' ? 1 : 0])) != 0;
  if (auto number = is_word ? std::optional<double>() : whole<double>(text)) return *number;
  return text;
}

Section::Section(const YamlNode& node, std::string file, std::string where)
    : node_(node), file_(std::move(file)), where_(std::move(where)) {
  if (node_.kind != Kind::map) fail(where_ + " must have keys, each with a value: \"key: value\"");
  std::set<std::string> names;
  for (const auto& [key, value] : node_.pairs)
    if (!names.insert(key.text).second) fail(where_ + " has " + key.text + " twice", key);
}

void Section::fail(const std::string& message, const YamlNode& at) const {
  int line = at.line != 0 ? at.line : node_.line;
  throw_failure(Error(ErrorKind::invalid_argument,
                      file_ + (line != 0 ? ":" + std::to_string(line) : std::string()) + ": " + message));
}

void Section::expect(std::initializer_list<const char*> known) const {
  for (const auto& [key, value] : node_.pairs) {
    if (std::find(known.begin(), known.end(), key.text) != known.end()) continue;
    fail("unknown key " + key.text + " in " + where_ + suggestion(key.text, {known.begin(), known.end()}),
         key);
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
  if (node(key).kind != Kind::scalar) fail(std::string(key) + " must be text", node(key));
  return node(key).text;
}

std::optional<double> Section::number(const char* key) const {
  if (!has(key)) return {};
  Value value = to_value(node(key));
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return static_cast<double>(*integer);
  if (const auto* number = std::get_if<double>(&value)) return *number;
  fail(std::string(key) + " must be a number, not \"" + show(value) + "\"", node(key));
}

std::int64_t Section::integer(const char* key, std::int64_t otherwise, std::int64_t least,
                              std::int64_t most) const {
  if (!has(key)) return otherwise;
  Value value = to_value(node(key));
  const auto* number = std::get_if<std::int64_t>(&value);
  if (number == nullptr || *number < least || *number > most)
    fail(std::string(key) + " must be a whole number from " + std::to_string(least) +
             (most == INT64_MAX ? " on" : " to " + std::to_string(most)) + ", not \"" + show(value) + "\"",
         node(key));
  return *number;
}

bool Section::truth(const char* key, bool otherwise) const {
  if (!has(key)) return otherwise;
  Value value = to_value(node(key));
  if (const bool* truth = std::get_if<bool>(&value)) return *truth;
  fail(std::string(key) + " must be true or false, not \"" + show(value) + "\"", node(key));
}

double Section::seconds(const char* key) const {
  if (!has(key)) return 0;
  auto sum =
      sum_of(text(key), {{"", 1}, {"ms", 1e-3}, {"s", 1}, {"m", 60}, {"min", 60}, {"h", 3600}, {"d", 86400}});
  if (sum && *sum <= 1e9) return *sum;
  fail(std::string(key) + " must be a time such as 90s, 10m or 1h30m, not \"" + text(key) + "\"", node(key));
}

double Section::bytes(const char* key) const {
  if (!has(key)) return 0;
  auto sum = sum_of(text(key), {{"", 1},
                                {"B", 1},
                                {"KB", 1e3},
                                {"MB", 1e6},
                                {"GB", 1e9},
                                {"TB", 1e12},
                                {"K", 0x1p10},
                                {"M", 0x1p20},
                                {"G", 0x1p30},
                                {"KiB", 0x1p10},
                                {"MiB", 0x1p20},
                                {"GiB", 0x1p30},
                                {"TiB", 0x1p40}});
  if (sum) return *sum;
  fail(std::string(key) + " must be a size such as 512MB or 2GB, not \"" + text(key) + "\"", node(key));
}

std::string Section::choice(const char* key, std::initializer_list<const char*> names) const {
  std::string chosen = text(key, *names.begin()), all;
  for (const char* name : names) {
    if (chosen == name) return chosen;
    all += (all.empty() ? "" : ", ") + std::string(name);
  }
  fail(std::string(key) + " must be one of " + all + ", not \"" + chosen + "\"" +
           suggestion(chosen, {names.begin(), names.end()}),
       node(key));
}

}  // namespace troupe::settings
