#include "core/config/amounts.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>

namespace troupe {
namespace {

// The number at the front of `text`; `rest` receives what follows.
bool number_before(const std::string& text, double& number, std::string& rest) {
  const char* end = text.data() + text.size();
  auto [after, bad] = std::from_chars(text.data(), end, number, std::chars_format::fixed);
  if (bad != std::errc{} || !std::isfinite(number) || number < 0) return false;
  rest.assign(after, end);
  return true;
}

}  // namespace

Result<double> parse_amount(const std::string& text) {
  double number = 0;
  std::string rest;
  if (!number_before(text, number, rest) || !rest.empty()) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("expected an amount such as 4 or 0.5, got \"{}\"", text));
  }
  return number;
}

Result<std::pair<std::string, double>> parse_resource(const std::string& text) {
  auto equals = text.find('=');
  std::string name = text.substr(0, equals);
  auto fits = [](unsigned char c) { return std::isalnum(c) || c == '_' || c == '-' || c == '.' || c == '/'; };
  if (equals == text.npos || name.empty() || !std::all_of(name.begin(), name.end(), fits)) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("expected a resource as NAME=AMOUNT, such as tpu=1, got \"{}\"", text));
  }
  if (name == "cpu" || name == "gpu" || name == "memory") {
    return Error(ErrorKind::invalid_argument,
                 "'" + text + "': use --" + name + (name == "memory" ? "" : "s") + " for this resource");
  }
  auto amount = parse_amount(text.substr(equals + 1));
  if (!amount) return amount.error();
  return std::pair(name, *amount);
}

}  // namespace troupe
