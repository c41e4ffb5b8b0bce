#include "tools/troupe/job/period.h"

#include <fmt/core.h>

#include <chrono>
#include <ctime>

#include "actors/jobs/begin_time.h"
#include "core/text/units.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

std::int64_t parse_past_time(const char* option, const std::string& value) {
  if (std::optional<std::time_t> date = jobs::parse_date(value))
    return std::max<std::int64_t>(*date, 0) * 1000;
  // A plain number or "10:30" could be a time as well as a duration.
  auto seconds = text::try_parse_seconds(value);
  if (!seconds || std::isalpha(static_cast<unsigned char>(value.back())) == 0)
    throw UsageError(
        fmt::format("{}: expected a local time such as 2026-03, 2026-03-01 or 2026-03-01T08:00, or an age "
                    "such as 7d, got \"{}\"",
                    option, value));
  auto now = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  return static_cast<std::int64_t>(std::max(static_cast<double>(now.count()) - *seconds * 1000, 0.0));
}

}  // namespace

void add_period_options(App& app, PeriodOptions& options) {
  add_value(app, options.since,
            {"--since", "TIME", "start of the period, as a local date or time, or as an age such as 7d",
             "no limit"});
  add_value(app, options.until, {"--until", "TIME", "end of the period, which is not part of it", "now"});
}

Period read_period(const PeriodOptions& options) {
  Period period;
  if (!options.since.empty()) period.since = parse_past_time("--since", options.since);
  if (!options.until.empty()) period.until = parse_past_time("--until", options.until);
  if (period.until <= period.since)
    throw UsageError(
        fmt::format("--until must be later than --since ({}), got {}", options.since, options.until));
  return period;
}

}  // namespace troupe::tools
