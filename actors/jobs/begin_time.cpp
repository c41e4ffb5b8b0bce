#include "actors/jobs/begin_time.h"

#include <fmt/core.h>

#include <cmath>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "core/text/strings.h"
#include "core/text/units.h"

namespace troupe::jobs {
namespace {

constexpr double kLatestBeginSeconds = 1e11;

std::optional<double> parse_delay(std::string delay) {
  constexpr std::pair<std::string_view, double> kUnits[] = {
      {"second", 1}, {"minute", 60}, {"hour", 3600}, {"day", 86'400}, {"week", 604'800}};
  double factor = 1;
  for (auto [unit, seconds] : kUnits) {
    std::size_t at = delay.find(unit);
    if (at == std::string::npos || !text::is_digits(delay.substr(0, at)) ||
        !text::is_one_of(delay.substr(at + unit.size()), {"", "s"}))
      continue;
    delay.erase(at);
    factor = seconds;
  }
  auto seconds = text::try_parse_seconds(delay);
  return seconds ? std::optional(*seconds * factor) : std::nullopt;
}

// The fields that the format lacks are those of today's midnight.
std::optional<std::tm> parse_local_time(const std::string& input, const char* format, std::time_t now) {
  std::tm parts{};
  ::localtime_r(&now, &parts);
  parts.tm_hour = parts.tm_min = parts.tm_sec = 0;
  parts.tm_isdst = -1;
  const char* rest = ::strptime(input.c_str(), format, &parts);
  return rest == input.c_str() + input.size() ? std::optional(parts) : std::nullopt;
}

double days_later(std::tm parts, int days) {
  parts.tm_mday += days;
  return static_cast<double>(std::mktime(&parts));
}

std::optional<double> parse_begin_seconds(std::string input, std::time_t now) {
  auto current = static_cast<double>(now);
  if (input == "now") return current;
  if (input.starts_with('@') && text::is_digits(input.substr(1)))
    return std::strtod(input.c_str() + 1, nullptr);
  if (input.starts_with("now+")) {
    std::optional<double> delay = parse_delay(input.substr(4));
    return delay ? std::optional(current + *delay) : std::nullopt;
  }
  constexpr std::pair<std::string_view, const char*> kNames[] = {{"midnight", "00:00"},
                                                                 {"tomorrow", "00:00"},
                                                                 {"noon", "12:00"},
                                                                 {"fika", "15:00"},
                                                                 {"teatime", "16:00"}};
  for (auto [name, time] : kNames)
    if (input == name) input = time;
  if (auto midnight = parse_local_time(input, "today", now)) return days_later(*midnight, 0);
  for (const char* format : {"%H:%M", "%H:%M:%S", "%I:%M %p", "%I:%M:%S %p"}) {
    if (auto parts = parse_local_time(input, format, now))
      return days_later(*parts, days_later(*parts, 0) > current ? 0 : 1);
  }
  std::optional<std::time_t> date = parse_date(input);
  return date ? std::optional(static_cast<double>(*date)) : std::nullopt;
}

}  // namespace

std::optional<std::time_t> parse_date(std::string_view input) {
  std::string date = text::lowercase(input);
  bool is_utc = date.ends_with('z');
  if (is_utc) date.pop_back();
  for (const char* format :
       {"%Y-%m", "%Y-%m-%d", "%Y-%m-%dt%H:%M", "%Y-%m-%dt%H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d %H:%M:%S"}) {
    std::tm parts{.tm_mday = 1, .tm_isdst = -1};
    if (date.find('-') != 4 || ::strptime(date.c_str(), format, &parts) != date.c_str() + date.size())
      continue;
    int day = parts.tm_mday;
    std::time_t time = is_utc ? ::timegm(&parts) : std::mktime(&parts);
    if (parts.tm_mday == day) return time;  // Otherwise, the month has no such day.
  }
  return std::nullopt;
}

Result<std::int64_t> parse_begin_time(std::string_view input, std::time_t now) {
  std::optional<double> seconds = parse_begin_seconds(text::lowercase(input), now);
  if (seconds && *seconds >= 0 && *seconds <= kLatestBeginSeconds)
    return std::int64_t{std::llround(*seconds * 1000)};
  return Error(
      ErrorKind::invalid_argument,
      fmt::format("expected a time such as now+2h, 16:00, tomorrow or 2027-03-01T08:00, got \"{}\"", input));
}

}  // namespace troupe::jobs
