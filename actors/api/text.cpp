#include "troupe/text.h"

#include "troupe/errors.h"

namespace troupe::text {

std::chrono::nanoseconds parse_duration(std::string_view input) {
  Result<double> seconds = try_parse_seconds(input);
  if (!seconds) throw_failure(seconds.error());
  return std::chrono::round<std::chrono::nanoseconds>(std::chrono::duration<double>(*seconds));
}

std::int64_t parse_size(std::string_view input) {
  Result<std::int64_t> bytes = try_parse_size(input);
  if (!bytes) throw_failure(bytes.error());
  return *bytes;
}

}  // namespace troupe::text
