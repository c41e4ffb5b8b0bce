#include "actors/sweep/space/value.h"

#include <fmt/core.h>

#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>

namespace troupe::sweep {
namespace {

std::string python_string(const std::string& text) {
  char quote = text.find('\'') != std::string::npos && text.find('"') == std::string::npos ? '"' : '\'';
  std::string out(1, quote);
  for (char letter : text) {
    if (std::size_t index = std::string_view("\n\r\t").find(letter); index != std::string_view::npos) {
      out += {'\\', "nrt"[index]};
    } else if (std::iscntrl(static_cast<unsigned char>(letter)) != 0) {
      out += fmt::format("\\x{:02x}", static_cast<int>(letter));
    } else {
      if (letter == quote || letter == '\\') out += '\\';
      out += letter;
    }
  }
  return out + quote;
}

std::string python_literal(const nlohmann::ordered_json& json) {
  if (json.is_string()) return python_string(json.get<std::string>());
  if (json.is_null()) return "None";
  if (json.is_boolean()) return json.get<bool>() ? "True" : "False";
  if (json.is_number()) return json.is_number_float() ? format_value(json.get<double>()) : json.dump();
  std::string items;
  for (const auto& [key, item] : json.items()) {
    items += items.empty() ? "" : ", ";
    items += (json.is_object() ? python_string(key) + ": " : "") + python_literal(item);
  }
  return json.is_object() ? "{" + items + "}" : "[" + items + "]";
}

}  // namespace

std::optional<double> as_number(const Value& value) {
  if (const auto* integer = std::get_if<std::int64_t>(&value)) return static_cast<double>(*integer);
  if (const auto* number = std::get_if<double>(&value)) return *number;
  return {};
}

bool same_value(const Value& a, const Value& b) {
  if (a.index() == b.index()) return a == b;
  auto number = as_number(a);
  return number && number == as_number(b);
}

std::string format_value(const Value& value) {
  const auto* number = std::get_if<double>(&value);
  if (number == nullptr || !std::isfinite(*number)) return show(value);
  double size = std::abs(*number);
  bool is_fixed = size == 0 || (size >= 1e-4 && size < 1e16);
  char digits[64];
  auto format = is_fixed ? std::chars_format::fixed : std::chars_format::scientific;
  std::string text(digits, std::to_chars(digits, digits + sizeof digits, *number, format).ptr);
  return is_fixed && text.find('.') == text.npos ? text + ".0" : text;
}

std::string format_as_python(const Value& value) {
  const auto* json = std::get_if<JsonText>(&value);
  return json != nullptr ? python_literal(nlohmann::ordered_json::parse(json->text)) : format_value(value);
}

std::string json_number(double number) { return std::isfinite(number) ? show_number(number) : "null"; }

}  // namespace troupe::sweep
