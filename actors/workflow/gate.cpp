#include "actors/workflow/gate.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"
#include "actors/support/nonfinite_json.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

constexpr const char* kComparisonCharacters = "<>=!";

std::optional<double> as_constant(const std::string& operand) {
  double value = 0;
  auto [end, error] = std::from_chars(operand.data(), operand.data() + operand.size(), value);
  return error == std::errc() && *end == 0 && std::isfinite(value) ? std::optional(value) : std::nullopt;
}

const nlohmann::json* find_key(const nlohmann::json& object, const std::string& key) {
  if (object.contains(key)) return &object[key];
  std::size_t dot = key.find('.');
  if (dot == std::string::npos || !object.contains(key.substr(0, dot))) return nullptr;
  return find_key(object[key.substr(0, dot)], key.substr(dot + 1));
}

double value_of(const std::string& operand, const nlohmann::json& object, const std::string& file) {
  if (auto constant = as_constant(operand)) return *constant;
  const nlohmann::json* value = find_key(object, operand);
  if (value != nullptr && value->is_number()) return *value;
  std::string found = value == nullptr ? "no such key" : value->type_name();
  if (value != nullptr && value->is_string()) found = text::one_line(value->dump());
  throw_invalid("{} must be a number in {}, got {}", operand, file, found);
}

}  // namespace

std::optional<Gate> parse_gate(const std::string& file, const std::string& condition) {
  std::size_t begin = condition.find_first_of(kComparisonCharacters);
  if (begin == std::string::npos) return std::nullopt;
  std::size_t end = condition.find_last_of(kComparisonCharacters) + 1;
  Gate gate{file, std::string(text::trim(condition.substr(0, begin))), condition.substr(begin, end - begin),
            std::string(text::trim(condition.substr(end)))};
  auto known = {"<", "<=", ">", ">=", "==", "!="};
  if (gate.left.empty() || gate.right.empty() || std::ranges::count(known, gate.comparison) == 0)
    return std::nullopt;
  return gate;
}

GateResult evaluate_gate(const Gate& gate, const std::string& content) {
  auto object = nlohmann::json::parse(quote_nonfinite(text::to_utf8(content, gate.file)), nullptr, false);
  if (!object.is_object()) throw_invalid(gate.file + " must contain one JSON object");
  double left = value_of(gate.left, object, gate.file);
  double right = value_of(gate.right, object, gate.file);
  char actual = left < right ? '<' : left > right ? '>' : '=';
  bool is_open = gate.comparison == "!=" ? actual != '=' : gate.comparison.find(actual) != std::string::npos;
  auto describe = [](const std::string& operand, double value) {
    return as_constant(operand) ? operand : fmt::format("{} ({:.6g})", operand, value);
  };
  return {is_open, fmt::format("{} {} {} is {}", describe(gate.left, left), gate.comparison,
                               describe(gate.right, right), is_open)};
}

}  // namespace troupe::workflow
