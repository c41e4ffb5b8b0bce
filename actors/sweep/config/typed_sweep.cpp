#include "actors/sweep/config/typed_sweep.h"

#include <fmt/core.h>

#include <cmath>

#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "actors/sweep/space/value.h"

namespace troupe::sweep {

using settings::parse_yaml;
using settings::suggestion;
using settings::to_value;
namespace {

[[noreturn]] void fail(const std::string& parameter, const std::string& what) {
  throw_invalid(parameter + ": " + what);
}

// Splits at the commas outside of brackets and quotes.
std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> out(1);
  int depth = 0;
  char quote = 0;
  for (char letter : text) {
    if (quote != 0)
      quote = letter == quote ? '\0' : quote;
    else if (letter == '"' || letter == '\'')
      quote = letter;
    else if (letter == '[' || letter == '(' || letter == '{')
      ++depth;
    else if (letter == ']' || letter == ')' || letter == '}')
      --depth;
    if (letter == ',' && depth == 0 && quote == 0)
      out.emplace_back();
    else
      out.back() += letter;
  }
  return out;
}

Value value(const std::string& text, const std::string& parameter) {
  return to_value(parse_yaml(text, parameter));
}

// Returns a listed value as YAML. A number keeps its spelling, which decides between integer and float.
std::string listed(const std::string& text, const std::string& parameter) {
  Value read = value(text, parameter);
  return std::holds_alternative<double>(read) ? parse_yaml(text, parameter).text : to_json(read);
}

double number(const std::string& text, const std::string& parameter) {
  Value read = value(text, parameter);
  if (const auto* integer = std::get_if<std::int64_t>(&read)) return static_cast<double>(*integer);
  if (const auto* real = std::get_if<double>(&read)) return *real;
  fail(parameter, fmt::format("expected a number, got \"{}\"", text));
}

std::string list(const std::vector<std::string>& parts, const std::string& parameter) {
  std::string out;
  for (const std::string& part : parts)
    if (part.empty()) fail(parameter, "the list has an empty value");
  for (const std::string& part : parts) out += (out.empty() ? "" : ", ") + listed(part, parameter);
  return "{\"values\": [" + out + "]}";
}

std::string range(const std::vector<std::string>& parts, const std::string& parameter) {
  if (parts.empty() || parts.size() > 3)
    fail(parameter,
         fmt::format("range() takes 1 to 3 arguments ([start,] stop[, step]), got {}", parts.size()));
  double from = parts.size() > 1 ? number(parts[0], parameter) : 0,
         to = number(parts[parts.size() > 1 ? 1 : 0], parameter);
  double step = parts.size() > 2 ? number(parts[2], parameter) : 1;
  double count = std::ceil((to - from) / step - 1e-9);
  if (!(count >= 1) || count > 1e6)
    fail(parameter,
         fmt::format("range() must produce 1 to 1000000 values, got range({}, {}, {})", from, to, step));
  std::string out;
  bool is_integer = from == std::floor(from) && step == std::floor(step);
  for (const std::string& part : parts) is_integer = is_integer && part.find('.') == std::string::npos;
  for (int i = 0; i < count; ++i) {
    double one = std::stod(fmt::format("{:.15g}", from + i * step));  // 0.3 rather than 0.30000000000000004
    out += (i == 0 ? "" : ", ") +
           (is_integer ? std::to_string(static_cast<std::int64_t>(one)) : to_json(Value(one)));
  }
  return "{\"values\": [" + out + "]}";
}

bool is_bracketed_list(const std::string& text) {
  return text.size() > 1 && text.front() == '[' && text.back() == ']' && split(text).size() == 1;
}

// Returns the name without leading hyphens, and the values.
std::pair<std::string, std::string> split_parameter(const std::string& parameter) {
  auto equals = parameter.find('=');
  if (equals == parameter.npos || equals == 0)
    throw_invalid("a parameter must have the form name=values, got \"{}\"", parameter);
  std::size_t first = parameter.find_first_not_of('-');
  return {parameter.substr(first, equals - first), parameter.substr(equals + 1)};
}

std::string distribution(const std::string& text, const std::string& parameter) {
  auto open = text.find('(');
  if (text.empty() || text.back() != ')' || open == text.npos || open == 0) {
    bool is_list = is_bracketed_list(text);
    auto parts = split(is_list ? text.substr(1, text.size() - 2) : text);
    if (parts.size() > 1 || is_list) return list(parts, parameter);
    return "{\"value\": " + listed(text, parameter) + "}";
  }
  std::string name = text.substr(0, open);
  auto parts = split(text.substr(open + 1, text.size() - open - 2));
  if (name == "choice") return list(parts, parameter);
  if (name == "range") return range(parts, parameter);
  std::string kind = name == "uniform" || name == "interval" ? "uniform"
                     : name == "loguniform" || name == "log" ? "log_uniform_values"
                     : name == "int" || name == "randint"    ? "int_uniform"
                                                             : "";
  if (kind.empty())
    fail(parameter, fmt::format("unknown function {}() (valid: uniform, loguniform, int, choice, range){}",
                                name, suggestion(name, {"uniform", "loguniform", "choice", "range", "int"})));
  if (parts.size() != 2)
    fail(parameter, fmt::format("{}() takes 2 arguments (min, max), got {}", name, parts.size()));
  return "{\"distribution\": \"" + kind + "\", \"min\": " + to_json(value(parts[0], parameter)) +
         ", \"max\": " + to_json(value(parts[1], parameter)) + "}";
}

}  // namespace

std::string initial_trials_of(const std::vector<std::string>& items) {
  std::string trials;
  for (const std::string& item : items) {
    std::string pairs;
    for (const std::string& pair : split(item)) {
      std::size_t equals = pair.find('=');
      if (equals == pair.npos || equals == 0)
        fail("--initial-trial",
             fmt::format("expected NAME=VALUE pairs separated by commas, got \"{}\"", item));
      std::string name = pair.substr(pair.find_first_not_of(' '), equals - pair.find_first_not_of(' '));
      pairs += fmt::format("{}{}: {}", pairs.empty() ? "" : ", ", quote_json(name),
                           listed(pair.substr(equals + 1), name));
    }
    trials += fmt::format("{}{{{}}}", trials.empty() ? "" : ", ", pairs);
  }
  return "[" + trials + "]";
}

std::string repeats_of(const std::vector<std::string>& items) {
  std::string pairs;
  for (const std::string& item : items) {
    auto [name, text] = split_parameter(item);
    pairs += fmt::format("{}{}: {}", pairs.empty() ? "" : ", ", quote_json(name), distribution(text, name));
  }
  return "{" + pairs + "}";
}

std::vector<std::string> warnings_of(const TypedSweep& typed) {
  std::vector<std::string> warnings;
  for (const std::string& one : typed.parameters) {
    auto [name, text] = split_parameter(one);
    if (is_bracketed_list(text) && text[1] != '[')
      warnings.push_back(
          fmt::format("each value of {0}={1} gets trials of its own; to pass the list itself, as Hydra does, "
                      "write {0}=[{1}]",
                      name, text));
  }
  return warnings;
}

std::string sweep_file_of(const TypedSweep& typed) {
  std::string parameters;
  bool is_grid = true;
  for (const std::string& one : typed.parameters) {
    auto [name, text] = split_parameter(one);
    std::string values = distribution(text, name);
    is_grid = is_grid && values.find("\"distribution\"") == values.npos;
    parameters += (parameters.empty() ? "" : ", ") + quote_json(name) + ": " + values;
  }
  std::string out = "{\"program\": " + quote_json(typed.program) + ", \"parameters\": {" + parameters + "}";
  if (typed.searcher.empty())
    out += std::string(", \"method\": \"") + (is_grid ? "grid" : "random") + "\"";
  else
    out += ", \"troupe\": {\"searcher\": " + quote_json(typed.searcher) + "}";
  if (!typed.metric.empty())
    out += ", \"metric\": {\"name\": " + quote_json(typed.metric) +
           (typed.goal.empty() ? "" : ", \"goal\": " + quote_json(typed.goal)) + "}";
  return out + "}";
}

}  // namespace troupe::sweep
