// Formats strings and numbers for Prometheus and JSON. All functions are pure.
#pragma once

#include <string>
#include <string_view>

namespace troupe::telemetry {

// Returns the first `max_bytes` bytes as a JSON string.
std::string quote(std::string_view text, std::size_t max_bytes = 2000);
// Returns them as a Prometheus label value. That format has no escape for other control characters than the
// newline, so they become spaces. Invalid UTF-8 becomes "?", because it would fail the whole scrape.
std::string quote_label(std::string_view text, std::size_t max_bytes = 2000);
std::string number(double value);  // The shortest exact form. "inf" and "nan" are not valid JSON.
// Returns whether `text` contains `words`, ignoring case.
bool mentions(std::string_view text, std::string_view words);

}  // namespace troupe::telemetry
