#include "actors/data/read/record_json.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <simdjson.h>

#include <cmath>
#include <optional>
#include <random>

#include "actors/data/text/utf8.h"
#include "actors/support/nonfinite_json.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

namespace dom = simdjson::dom;

constexpr std::string_view kBytesKey = "$bytes";
constexpr std::uint8_t kRawJsonSubtype = 'j';
// Looking for a repeated key takes quadratic time, so larger objects keep both values.
constexpr std::size_t kMaxCheckedFields = 256;

std::optional<Record> decode_base64(std::string_view text) {
  std::vector<std::uint8_t> bytes(text.size() / 4 * 3 + 3);
  int size = ::EVP_DecodeBlock(bytes.data(), reinterpret_cast<const unsigned char*>(text.data()),
                               static_cast<int>(text.size()));
  if (size < 0 || (size == 0 && !text.empty())) return std::nullopt;
  bytes.resize(static_cast<std::size_t>(size) - (text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0));
  // Other spellings of the bytes would not be written back as they are.
  std::string json = bytes_as_json({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  if (json != fmt::format(R"({{"{}":"{}"}})", kBytesKey, text)) return std::nullopt;
  return Record::binary(std::move(bytes));
}

// The tag is random, so that no object in the data is mistaken for a tagged value.
std::string_view raw_json_tag() {
  static const std::string tag = [] {
    std::random_device random;
    return fmt::format("{:08x}{:08x}{:08x}", random(), random(), random());
  }();
  return tag;
}

Record decode_raw_json(std::string_view text) {
  if (!is_nonfinite(text)) return Record::binary({text.begin(), text.end()}, kRawJsonSubtype);
  if (text == "NaN") return std::nan("");
  return text.starts_with('-') ? -HUGE_VAL : HUGE_VAL;
}

// Turns each escape of a surrogate into that of another code point.
std::string without_surrogates(std::string json) {
  for (std::size_t at = 0; (at = json.find("\\u", at)) != json.npos; at += 2)
    if (json[at + 2] == 'd' || json[at + 2] == 'D') json[at + 2] = '0';
  return json;
}

// Returns whether Python's json module reads the token, although the parser rejects it.
bool is_only_for_python(std::string_view token) {
  thread_local dom::parser parser;
  auto parses = [](std::string_view json) {
    return parser.parse(json.data(), json.size()).error() == simdjson::SUCCESS;
  };
  if (token.starts_with('"')) return !parses(token) && parses(without_surrogates(std::string(token)));
  std::string_view digits = token.substr(token.starts_with('-') ? 1 : 0);
  return is_nonfinite(token) || (text::is_digits(digits) && !digits.starts_with('0') && !parses(token));
}

Record to_record(dom::element value, bool has_tags);

Record object_to_record(dom::object object, bool has_tags) {
  if (std::string_view text; object.size() == 1) {
    if (has_tags && object[raw_json_tag()].get(text) == simdjson::SUCCESS) return decode_raw_json(text);
    if (object[kBytesKey].get(text) == simdjson::SUCCESS)
      if (auto bytes = decode_base64(text)) return std::move(*bytes);
  }
  Record record = Record::object();
  auto& fields = record.get_ref<Record::object_t&>();
  fields.reserve(object.size());
  for (auto [key, value] : object) {
    if (fields.size() < kMaxCheckedFields)
      fields[std::string(key)] = to_record(value, has_tags);
    else
      fields.emplace_back(key, to_record(value, has_tags));
  }
  return record;
}

Record to_record(dom::element value, bool has_tags) {
  switch (value.type()) {
    case dom::element_type::OBJECT:
      return object_to_record(dom::object(value), has_tags);
    case dom::element_type::ARRAY: {
      Record items = Record::array();
      for (dom::element item : dom::array(value)) items.push_back(to_record(item, has_tags));
      return items;
    }
    case dom::element_type::STRING:
      return std::string(std::string_view(value));
    case dom::element_type::INT64:
      return std::int64_t(value);
    case dom::element_type::UINT64:
      return std::uint64_t(value);
    case dom::element_type::DOUBLE:
      return double(value);
    case dom::element_type::BOOL:
      return bool(value);
    default:
      return nullptr;
  }
}

void append_string(const std::string& text, std::string& to) {
  if (!is_utf8(text)) throw MalformedRecord("a string is not valid UTF-8; store bytes with Record::binary()");
  text::append_json(to, text);
}

void append_double(double number, std::string& to) {
  if (std::isnan(number)) {
    to += "NaN";
  } else if (std::isinf(number)) {
    to += number < 0 ? "-Infinity" : "Infinity";
  } else {
    std::size_t start = to.size();
    fmt::format_to(std::back_inserter(to), "{}", number);
    if (to.find_first_of(".e", start) == std::string::npos) to += ".0";
  }
}

}  // namespace

Record parse_json(std::string_view json) {
  thread_local dom::parser parser;
  dom::element root;
  auto error = parser.parse(json.data(), json.size()).get(root);
  if (error == simdjson::SUCCESS) return to_record(root, false);
  error = parser.parse(tag_python_values(json)).get(root);
  if (error != simdjson::SUCCESS)
    throw MalformedRecord(fmt::format("invalid JSON: {}", simdjson::error_message(error)));
  return to_record(root, true);
}

std::string tag_python_values(std::string_view json) {
  return quote_tokens(json, is_only_for_python, fmt::format(R"({{"{}":)", raw_json_tag()), "}");
}

void append_json(const Record& value, std::string& to) {
  if (value.is_structured()) {
    to += value.is_object() ? '{' : '[';
    for (auto item = value.begin(); item != value.end(); ++item) {
      if (item != value.begin()) to += ',';
      if (value.is_object()) {
        append_string(item.key(), to);
        to += ':';
      }
      append_json(*item, to);
    }
    to += value.is_object() ? '}' : ']';
  } else if (value.is_string()) {
    append_string(value.get_ref<const std::string&>(), to);
  } else if (value.is_binary()) {
    const auto& binary = value.get_binary();
    std::string_view bytes(reinterpret_cast<const char*>(binary.data()), binary.size());
    bool is_raw = binary.has_subtype() && binary.subtype() == kRawJsonSubtype;
    to += is_raw ? std::string(bytes) : bytes_as_json(bytes);
  } else if (value.is_number_float()) {
    append_double(value.get<double>(), to);
  } else if (value.is_number_unsigned()) {
    to += fmt::format_int(value.get<std::uint64_t>()).c_str();
  } else if (value.is_number()) {
    to += fmt::format_int(value.get<std::int64_t>()).c_str();
  } else {
    to += value.dump();
  }
}

std::string dump_json(const Record& value) {
  std::string json;
  append_json(value, json);
  return json;
}

std::string bytes_as_json(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4 + 1, 0);
  ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                    reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()));
  text.pop_back();
  return fmt::format(R"({{"{}":"{}"}})", kBytesKey, text);
}

}  // namespace troupe::data
