// Parses and formats durations and sizes. Every flag and file uses these functions, so a value means the same
// everywhere. docs/reference/units.md describes the syntax.
//
// All functions are pure and thread-safe. Errors have the kind invalid_argument and quote the input.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe::text {

// Returns seconds. Accepts "90", "500ms", "1h30m", and Slurm's "30:00", "01:30:00" and "1-12:00:00".
Result<double> try_parse_seconds(std::string_view input);
// Returns bytes. Units are case-insensitive: K, Ki and KiB are 1024 bytes, and KB is 1000 bytes.
Result<std::int64_t> try_parse_size(std::string_view input);

// Returns the two largest units, rounded down: "48s", "3m12s", "2h05m" or "3d04h".
std::string format_duration(double seconds);
// The same for a timeout or time limit, which keeps its fraction below a minute: "0.25s".
std::string format_limit(std::chrono::duration<double> limit);
// Returns a size in binary units with at most one decimal: "512B", "1.5GiB" or "100MiB".
std::string format_size(double bytes);

}  // namespace troupe::text
