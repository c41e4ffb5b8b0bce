// Adds typed options to a command. An invalid value becomes a usage error that names the option, the value
// and the allowed values.
//
// The variables must outlive the parser. An empty value, as from an unset shell variable, counts as 0 for
// plain numbers and as absent for durations and std::optional. Thread: main.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "tools/troupe/cli/app.h"

namespace troupe::tools {

struct OptionSpec {
  const char* names;    // "--workdir,--chdir", or "DIR" for a positional argument.
  const char* metavar;  // Empty for a positional argument.
  const char* help;     // A noun phrase.
  // Describes the default. Without it, the help shows the variable's initial value.
  const char* default_text = nullptr;
};

struct DurationRule {
  std::chrono::milliseconds min{0};
  std::chrono::milliseconds max = std::chrono::milliseconds::max();
  // For options that once took only a number: the unit of that number.
  std::optional<std::chrono::milliseconds> plain_number_unit;
};

// Returns a validator for add_integer.
ValueCheck integer_in(std::int64_t min, std::int64_t max, bool may_be_empty);

// T is a type that App::add_option() accepts. Use the functions below for numbers.
template <class T>
Option* add_value(App& app, T& to, const OptionSpec& spec) {
  Option* option = app.add_option(spec.names, to, spec.help)->option_text(spec.metavar);
  if (spec.default_text != nullptr) return option->default_str(spec.default_text);
  if constexpr (std::is_arithmetic_v<T> || std::is_same_v<T, std::string>) option->capture_default_str();
  return option;
}

// T is an integer type, or an optional of one. It must hold every value from min to max.
template <class T>
Option* add_integer(App& app, T& to, const OptionSpec& spec, std::int64_t min,
                    std::int64_t max = std::numeric_limits<std::int64_t>::max()) {
  return add_value(app, to, spec)->check(integer_in(min, max, !std::is_integral_v<T> || min <= 0));
}

// Accepts a finite number from 0 to max.
Option* add_amount(App& app, double& to, const OptionSpec& spec,
                   double max = std::numeric_limits<double>::max());
// Takes one value each time that the option occurs.
Option* add_repeated(App& app, std::vector<std::string>& to, const OptionSpec& spec);
// The spec must have a default_text.
Option* add_duration(App& app, std::optional<std::chrono::milliseconds>& to, const OptionSpec& spec,
                     const DurationRule& rule = {});
// Appends the choices to the option's help and restricts its values to them.
Option* limit_to(Option* option, const std::vector<std::string>& choices);

// Returns bytes. Throws UsageError, which names the option.
std::int64_t parse_size_option(const char* option, const std::string& value);
// Returns "a, b or c".
std::string list_choices(const std::vector<std::string>& choices);

}  // namespace troupe::tools
