#include "tools/troupe/cli/options.h"

#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <cmath>

#include "actors/support/settings/section.h"
#include "core/text/units.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

using std::chrono::milliseconds;

// Unlike text::format_duration, this never rounds.
std::string exact_duration(milliseconds duration) {
  auto count = duration.count();
  if (count == 0) return "0s";
  if (count % 1000 != 0) return fmt::format("{}ms", count);
  return count % 3'600'000 == 0 ? fmt::format("{}h", count / 3'600'000) : fmt::format("{}s", count / 1000);
}

Result<milliseconds> parse_duration_option(const std::string& input, const DurationRule& rule) {
  double count = 0;
  bool is_plain = rule.plain_number_unit && parse_option_value(input, count);
  if (is_plain) {
    count *= static_cast<double>(rule.plain_number_unit->count());
  } else {
    Result<double> seconds = text::try_parse_seconds(input);
    if (!seconds) return seconds.error();
    count = *seconds * 1000;
  }
  if (count >= static_cast<double>(rule.min.count()) && count <= static_cast<double>(rule.max.count()))
    return milliseconds(std::llround(count));
  bool is_milliseconds = is_plain && rule.plain_number_unit == milliseconds(1);
  return Error(ErrorKind::invalid_argument,
               fmt::format("expected a duration from {} to {}, got \"{}\"{}", exact_duration(rule.min),
                           exact_duration(rule.max), input,
                           is_milliseconds ? "; a number without a unit is in milliseconds" : ""));
}

}  // namespace

ValueCheck integer_in(std::int64_t min, std::int64_t max, bool may_be_empty) {
  return [=](const std::string& input) -> std::string {
    std::int64_t value = 0;
    if (input.empty() ? may_be_empty : parse_option_value(input, value) && value >= min && value <= max)
      return {};
    if (max == std::numeric_limits<std::int64_t>::max())
      return fmt::format("expected an integer >= {}, got \"{}\"", min, input);
    return fmt::format("expected an integer from {} to {}, got \"{}\"", min, max, input);
  };
}

Option* add_amount(App& app, double& to, const OptionSpec& spec, double max) {
  return add_value(app, to, spec)->check([max](const std::string& input) -> std::string {
    double value = 0;
    if (input.empty() || (parse_option_value(input, value) && value >= 0 && value <= max)) return {};
    if (max == std::numeric_limits<double>::max())
      return fmt::format("expected a finite number >= 0, got \"{}\"", input);
    return fmt::format("expected a number from 0 to {:.0f}, got \"{}\"", max, input);
  });
}

Option* add_repeated(App& app, std::vector<std::string>& to, const OptionSpec& spec) {
  return add_value(app, to, spec)
      ->description(fmt::format("{}; may be repeated", spec.help))
      ->default_str(spec.default_text != nullptr ? spec.default_text : "none")
      ->allow_extra_args(false);
}

Option* add_duration(App& app, std::optional<milliseconds>& to, const OptionSpec& spec,
                     const DurationRule& rule) {
  auto check = [rule](const std::string& input) -> std::string {
    if (input.empty()) return {};
    Result<milliseconds> duration = parse_duration_option(input, rule);
    return duration ? "" : duration.error().message;
  };
  auto store = [&to, rule](const std::string& input) {
    if (!input.empty()) to = *parse_duration_option(input, rule);
  };
  return app.add_option_function(spec.names, store, spec.help)
      ->check(check)
      ->option_text(spec.metavar)
      ->default_str(spec.default_text);
}

Option* limit_to(Option* option, const std::vector<std::string>& choices) {
  option->description(fmt::format("{}: {}", option->get_description(), list_choices(choices)));
  return option->check([choices](const std::string& input) -> std::string {
    if (std::ranges::find(choices, input) != choices.end()) return {};
    return fmt::format("expected {}, got \"{}\"{}", list_choices(choices), input,
                       settings::suggestion(input, choices));
  });
}

std::int64_t parse_size_option(const char* option, const std::string& value) {
  Result<std::int64_t> bytes = text::try_parse_size(value);
  if (!bytes) throw UsageError(fmt::format("{}: {}", option, bytes.error().message));
  return *bytes;
}

std::string list_choices(const std::vector<std::string>& choices) {
  std::string out;
  for (std::size_t i = 0; i < choices.size(); ++i) {
    if (i > 0) out += i + 1 == choices.size() ? " or " : ", ";
    out += choices[i];
  }
  return out;
}

}  // namespace troupe::tools
