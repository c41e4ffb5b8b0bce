#include "actors/sweep/space/value.h"

#include <charconv>
#include <cmath>

namespace troupe::sweep {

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

std::string json_number(double number) { return std::isfinite(number) ? show_number(number) : "null"; }

}  // namespace troupe::sweep
