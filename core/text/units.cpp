#include "core/text/units.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <optional>
#include <utility>

#include "core/base/byte_size.h"
#include "core/text/strings.h"

namespace troupe::text {
namespace {

constexpr double kMinute = 60;
constexpr double kHour = 3600;
constexpr double kDay = 86400;
constexpr double kMaxSeconds = 1e9;
constexpr double kMaxBytes = 9e14;  // Resources stores 1/10,000 of a byte in 64 bits.

std::optional<double> seconds_per_unit(std::string_view unit) {
  constexpr std::pair<std::string_view, double> kUnits[] = {
      {"us", 1e-6},        {"ms", 1e-3},         {"s", 1},       {"sec", 1},
      {"second", 1},       {"seconds", 1},       {"m", kMinute}, {"min", kMinute},
      {"minute", kMinute}, {"minutes", kMinute}, {"h", kHour},   {"hour", kHour},
      {"hours", kHour},    {"d", kDay},          {"day", kDay},  {"days", kDay}};
  for (const auto& [name, seconds] : kUnits) {
    if (name == unit) return seconds;
  }
  return std::nullopt;
}

std::optional<double> bytes_per_unit(std::string_view unit) {
  if (unit == "b") return 1;
  std::size_t power = std::string_view("kmgt").find(unit.front());
  std::string_view suffix = unit.substr(1);
  if (power == std::string_view::npos) return std::nullopt;
  if (suffix == "b") return std::pow(1000, power + 1);
  if (suffix.empty() || suffix == "i" || suffix == "ib") return std::pow(1024, power + 1);
  return std::nullopt;
}

// Adds up terms such as "1h 30m". A number without a unit counts in the base unit.
std::optional<double> sum_of_terms(std::string_view input,
                                   std::optional<double> (*scale_of)(std::string_view)) {
  if (input.empty()) return std::nullopt;
  double sum = 0;
  while (!input.empty()) {
    double number = 0;
    auto [after, error] = std::from_chars(input.data(), input.data() + input.size(), number);
    if (error != std::errc() || !std::isfinite(number) || std::signbit(number)) return std::nullopt;
    input = trim(input.substr(static_cast<std::size_t>(after - input.data())));
    std::string unit;
    while (!input.empty() && std::isalpha(static_cast<unsigned char>(input.front())) != 0) {
      unit += static_cast<char>(std::tolower(static_cast<unsigned char>(input.front())));
      input.remove_prefix(1);
    }
    input = trim(input);
    if (unit.empty() && !input.empty()) return std::nullopt;  // "1 000" is not 1 + 0.
    std::optional<double> scale = unit.empty() ? 1 : scale_of(unit);
    if (!scale) return std::nullopt;
    sum += number * *scale;
  }
  return sum;
}

std::optional<double> digits(std::string_view input) {
  std::uint32_t value = 0;
  auto [after, error] = std::from_chars(input.data(), input.data() + input.size(), value);
  if (error != std::errc() || after != input.data() + input.size()) return std::nullopt;
  return value;
}

// Parses Slurm's MM:SS, HH:MM:SS, D-HH, D-HH:MM and D-HH:MM:SS.
std::optional<double> clock_time(std::string_view input) {
  double sum = 0;
  auto fields = std::count(input.begin(), input.end(), ':') + 1;
  double scale = fields == 2 ? kMinute : kHour;
  if (std::size_t dash = input.find('-'); dash != std::string_view::npos) {
    std::optional<double> days = digits(input.substr(0, dash));
    if (!days) return std::nullopt;
    sum = *days * kDay;
    scale = kHour;
    input.remove_prefix(dash + 1);
  } else if (fields == 1) {
    return std::nullopt;
  }
  if (fields > 3) return std::nullopt;
  for (int field = 0; field < fields; ++field) {
    std::size_t end = std::min(input.find(':'), input.size());
    std::optional<double> value = digits(input.substr(0, end));
    if (!value || (field > 0 && *value >= 60)) return std::nullopt;
    sum += *value * scale;
    scale /= 60;
    input.remove_prefix(std::min(end + 1, input.size()));
  }
  return sum;
}

}  // namespace

Result<double> try_parse_seconds(std::string_view input) {
  std::optional<double> seconds = sum_of_terms(trim(input), seconds_per_unit);
  if (!seconds) seconds = clock_time(trim(input));
  if (!seconds) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("expected a duration such as 90s, 20m, 1h30m or 01:30:00, got \"{}\"", input));
  }
  if (*seconds > kMaxSeconds) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("expected a duration of at most {:.0f}s, got \"{}\"", kMaxSeconds, input));
  }
  return *seconds;
}

Result<std::int64_t> try_parse_size(std::string_view input) {
  std::optional<double> bytes = sum_of_terms(trim(input), bytes_per_unit);
  if (!bytes) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("expected a size such as 512MiB, 8Gi or 8GB, got \"{}\"", input));
  }
  if (*bytes > kMaxBytes) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("expected a size of at most {:.0f}TB, got \"{}\"", kMaxBytes / 1e12, input));
  }
  return static_cast<std::int64_t>(std::llround(*bytes));
}

std::string format_duration(double seconds) {
  auto whole = static_cast<std::int64_t>(seconds > 0 ? std::min(seconds, 1e18) : 0);
  if (whole < 60) return fmt::format("{}s", whole);
  if (whole < 3600) return fmt::format("{}m{:02}s", whole / 60, whole % 60);
  if (whole < 86400) return fmt::format("{}h{:02}m", whole / 3600, whole / 60 % 60);
  return fmt::format("{}d{:02}h", whole / 86400, whole / 3600 % 24);
}

std::string format_limit(std::chrono::duration<double> limit) {
  double seconds = limit.count();
  return seconds > 0 && seconds < 60 ? fmt::format("{:g}s", seconds) : format_duration(seconds);
}

std::string format_size(double bytes) { return describe_bytes(bytes); }

}  // namespace troupe::text
