// The value of a parameter, of any YAML or JSON type. Lists and maps are kept as their JSON text.
//
// Plain data; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "troupe/text.h"

namespace troupe::settings {

struct JsonText {
  std::string text;
  bool operator==(const JsonText&) const = default;
};

using Value = std::variant<std::monostate, bool, std::int64_t, double, std::string, JsonText>;

// The shortest text that reads back as the same number: 0.1, 1e-05, 3.
std::string show_number(double number);
// Formats a value for display and for command arguments: unquoted strings, True and False.
std::string show(const Value& value);
std::string to_json(const Value& value);
using text::quote_json;

// A dot in a name means nesting: optimizer.lr becomes {"optimizer": {"lr": 0.1}}.
using Parameters = std::vector<std::pair<std::string, Value>>;
std::string to_json(const Parameters& parameters);

}  // namespace troupe::settings
