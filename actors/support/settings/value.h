// A parameter's value: what YAML and JSON know. Lists and maps are kept as their JSON text.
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
// As people read it, and as an argument of a command has it: text without quotes, True and False.
std::string show(const Value& value);
std::string to_json(const Value& value);
using text::quote_json;

// Names may have dots: those of one map stand in a map, {"optimizer": {"lr": 0.1}}.
using Parameters = std::vector<std::pair<std::string, Value>>;
std::string to_json(const Parameters& parameters);

}  // namespace troupe::settings
