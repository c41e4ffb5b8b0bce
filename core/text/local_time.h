// Formats a point in time for people. Thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <ctime>
#include <string>

namespace troupe::text {

// Returns a text such as "2025-01-31 02:00:00", in this process's time zone.
inline std::string format_local_time(std::int64_t unix_seconds) {
  std::time_t seconds = unix_seconds;
  std::tm parts{};
  ::localtime_r(&seconds, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%F %T", &parts)};
}

}  // namespace troupe::text
