// Parses dates, and the value of --begin. Any thread may call these. They use this machine's time zone.
#pragma once

#include <cstdint>
#include <ctime>
#include <optional>
#include <string_view>

#include "core/base/error.h"

namespace troupe::jobs {

// Accepts "2027-01", "2027-01-20" and "2027-01-20T12:34[:56]". With a trailing "Z", the time is UTC.
std::optional<std::time_t> parse_date(std::string_view input);

// Returns Unix milliseconds. Accepts Slurm's forms, such as "now+1hour", "16:00", "tomorrow" and
// "2027-01-20T12:34", as well as "now+1h30m" and "@SECONDS". A time of day is the next one after `now`. The
// error does not name the option.
Result<std::int64_t> parse_begin_time(std::string_view input, std::time_t now);

}  // namespace troupe::jobs
