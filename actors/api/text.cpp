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

std::string to_utf8(std::string_view bytes, std::string_view file) {
  Result<std::string> decoded = try_to_utf8(bytes, file);
  if (!decoded) throw_failure(decoded.error());
  return std::move(*decoded);
}

}  // namespace troupe::text
