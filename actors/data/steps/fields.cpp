#include "actors/data/steps/fields.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>
#include <utility>

#include "actors/data/read/record_json.h"
#include "actors/data/steps/conversations.h"
#include "actors/data/text/normalize.h"
#include "actors/data/text/utf8.h"
#include "core/text/strings.h"
#include "troupe/records.h"

namespace troupe::data {
namespace {

using detail::RecordStepKind;

template <class Number>
std::optional<Number> parse_number(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" +"), text.size()));
  text.remove_suffix(text.size() - (text.find_last_not_of(' ') + 1));
  Number number{};
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

const Record* find_child(const Record& parent, std::string_view name) {
  if (parent.is_array()) {
    auto index = parse_number<std::size_t>(name);
    return index && *index < parent.size() ? &parent[*index] : nullptr;
  }
  auto found = parent.find(std::string(name));
  return found == parent.end() ? nullptr : &*found;
}

Record& mutable_field_of(Record& record, std::string_view path) {
  return const_cast<Record&>(field_of(record, path));
}

bool erase_field(Record& record, const std::string& path) {
  if (record.erase(path) > 0) return true;
  std::size_t dot = path.rfind('.');
  auto* parent = dot == path.npos ? nullptr : const_cast<Record*>(find_field(record, path.substr(0, dot)));
  return parent != nullptr && parent->is_object() && parent->erase(path.substr(dot + 1)) > 0;
}

double number_of(const Record& value, std::string_view path) {
  if (value.is_number()) return value.get<double>();
  if (value.is_boolean()) return value.get<bool>() ? 1 : 0;
  auto parsed = value.is_string() ? parse_number<double>(value.get_ref<const std::string&>()) : std::nullopt;
  if (!parsed) reject_value(path, value, "a number");
  return *parsed;
}

// A long double holds all 64-bit integers and all doubles exactly.
long double exact_number_of(const Record& value, std::string_view path) {
  if (value.is_number_integer()) return value.get<long double>();
  if (value.is_string()) {
    const auto& text = value.get_ref<const std::string&>();
    if (auto integer = parse_number<std::int64_t>(text)) return static_cast<long double>(*integer);
    if (auto large = parse_number<std::uint64_t>(text)) return static_cast<long double>(*large);
  }
  return number_of(value, path);
}

std::size_t length_of(const Record& value, std::string_view path) {
  if (value.is_array()) return value.size();
  if (!value.is_string()) reject_value(path, value, "a string or a list");
  return static_cast<std::size_t>(std::ranges::count_if(value.get_ref<const std::string&>(),
                                                        [](char byte) { return (byte & 0xC0) != 0x80; }));
}

std::optional<bool> parse_boolean(std::string text) {
  text = text::lowercase(text);
  if (text == "true" || text == "1") return true;
  if (text == "false" || text == "0") return false;
  return std::nullopt;
}

// CSV has only strings, so "3" equals 3 and "True" equals true.
bool has_value(const Record& value, const Record& wanted) {
  if (!value.is_string()) return value == wanted;
  const auto& text = value.get_ref<const std::string&>();
  if (wanted.is_boolean()) return parse_boolean(text) == wanted.get<bool>();
  if (auto integer = wanted.is_number_integer() ? parse_number<std::int64_t>(text) : std::nullopt)
    return Record(*integer) == wanted;
  return wanted.is_number() ? parse_number<double>(text) == wanted.get<double>() : value == wanted;
}

bool satisfies(const Record& record, const Record& condition) {
  const auto& path = condition.at("field").get_ref<const std::string&>();
  const Record& value = field_of(record, path);
  auto is_listed = [&](const char* key) {
    // Such a value would never be listed, so that none_of would keep every record.
    if (value.is_structured() && !condition.at(key).empty() &&
        std::ranges::none_of(condition.at(key), &Record::is_structured))
      reject_value(path, value, fmt::format("a single value for {}", key));
    return std::ranges::any_of(condition.at(key),
                               [&](const Record& wanted) { return has_value(value, wanted); });
  };
  if (is_listed("none_of") || (!condition.at("one_of").empty() && !is_listed("one_of"))) return false;
  auto is_within = [&](const char* low, const char* high, auto measure) {
    if (!condition.contains(low) && !condition.contains(high)) return true;
    if (value.is_null()) return false;
    auto measured = static_cast<long double>(measure(value, path));
    return measured >= condition.value(low, -HUGE_VALL) && measured <= condition.value(high, HUGE_VALL);
  };
  if (condition.value("min", Record()).is_string() || condition.value("max", Record()).is_string()) {
    if (value.is_null()) return false;
    // A date in the format of ISO 8601 has the order of its text.
    const std::string& text = string_field_of(record, path);
    if (text < condition.value("min", text) || text > condition.value("max", text)) return false;
    return is_within("min_length", "max_length", length_of);
  }
  return is_within("min", "max", exact_number_of) && is_within("min_length", "max_length", length_of);
}

Record cast_value(const Record& value, std::string_view path, FieldType type) {
  if (value.is_null()) return nullptr;
  std::string text = value.is_string() ? value.get<std::string>() : dump_json(value);
  if (value.is_binary() && !value.get_binary().has_subtype()) {
    text.assign(value.get_binary().begin(), value.get_binary().end());
    if (!is_utf8(text)) reject_value(path, value, "valid UTF-8");
  }
  if (type == FieldType::string) return text;
  if (text.empty()) return nullptr;  // An empty CSV cell.
  if (type == FieldType::number) return number_of(value, path);
  if (type == FieldType::boolean) {
    if (auto boolean = parse_boolean(text)) return *boolean;
    reject_value(path, value, "true, false, 1 or 0");
  }
  if (auto integer = parse_number<std::int64_t>(text)) return *integer;
  constexpr double kMaxExactInteger = 0x1p53;
  double number = number_of(value, path);
  if (number != std::trunc(number) || std::abs(number) > kMaxExactInteger)
    reject_value(path, value, "an integer");
  return static_cast<std::int64_t>(number);
}

void rename_field(Record& record, const std::string& from, const std::string& to) {
  Record value = field_of(record, from);
  if (from != to && record.contains(to))
    throw MalformedRecord(
        fmt::format(R"(cannot rename "{}" to "{}", because that field exists; drop it first)", from, to));
  (void)erase_field(record, from);
  record[to] = std::move(value);
}

// Returns false if the record is filtered out.
bool apply_field_step(RecordStepKind kind, const Record& settings, Record& record, StepReport& report) {
  if (kind == RecordStepKind::condition) return satisfies(record, settings);
  std::string field = settings.value("field", "");
  if (kind == RecordStepKind::select) record = select_fields(record, settings.at("fields"), report);
  if (kind == RecordStepKind::rename) rename_field(record, field, settings.at("to"));
  if (kind == RecordStepKind::normalize) {
    std::string text = tidy(string_field_of(record, field));
    mutable_field_of(record, field) = std::move(text);
  }
  if (kind == RecordStepKind::cast) {
    Record& value = mutable_field_of(record, field);
    value = cast_value(value, field, settings.at("type"));
  }
  if (kind == RecordStepKind::drop) {
    for (const std::string path : settings.at("fields"))
      if (!erase_field(record, path)) ++report.notes[missing_field_note(path)];
  }
  if (kind == RecordStepKind::to_messages) convert_to_messages(record);
  return true;
}

}  // namespace

void reject_value(std::string_view path, const Record& value, std::string_view expected) {
  constexpr std::size_t kMaxShown = 60;
  std::string shown =
      value.is_binary() ? "binary data" : value.dump(-1, ' ', true, Record::error_handler_t::replace);
  throw MalformedRecord(fmt::format("the field \"{}\" must be {}, got {}{}", path, expected,
                                    shown.substr(0, kMaxShown), shown.size() > kMaxShown ? "..." : ""));
}

const Record* find_field(const Record& record, std::string_view path) {
  if (const Record* exact = find_child(record, path)) return exact;
  for (std::size_t dot = path.find('.'); dot != path.npos; dot = path.find('.', dot + 1))
    if (const Record* parent = find_child(record, path.substr(0, dot)))
      return find_field(*parent, path.substr(dot + 1));
  return nullptr;
}

std::string field_names(const Record& record) {
  std::vector<std::string> names;
  for (auto field = record.begin(); field != record.end(); ++field) names.push_back(field.key());
  return names.empty() ? "none" : fmt::format("{}", fmt::join(names, ", "));
}

const Record& field_of(const Record& record, std::string_view path) {
  if (const Record* value = find_field(record, path)) return *value;
  throw MalformedRecord(fmt::format("the record has no field \"{}\" (found: {})", path, field_names(record)));
}

const std::string& string_field_of(const Record& record, std::string_view path) {
  const Record& value = field_of(record, path);
  if (!value.is_string()) reject_value(path, value, "a string of valid Unicode");
  return value.get_ref<const std::string&>();
}

Record select_fields(const Record& record, const Record& paths, StepReport& report) {
  Record selected = Record::object();
  selected.get_ref<Record::object_t&>().reserve(paths.size());
  for (const Record& name : paths) {
    const auto& path = name.get_ref<const std::string&>();
    const Record* value = find_field(record, path);
    if (value == nullptr) ++report.notes[missing_field_note(path)];
    selected[path] = value != nullptr ? *value : Record();
  }
  return selected;
}

detail::RecordFunction bind_field_step(const detail::RecordStep& step, StepReport& report) {
  return [kind = step.kind, settings = parse_json(step.settings), &report](std::span<Record> records,
                                                                           std::vector<Record>& results) {
    for (Record& record : records)
      if (apply_field_step(kind, settings, record, report)) results.push_back(std::move(record));
  };
}

}  // namespace troupe::data
