// Quotes strings for JSON. The result is always valid JSON: control characters are escaped, and each byte of
// invalid UTF-8 becomes U+FFFD. Both functions are thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace troupe::text {

void append_json(std::string& out, std::string_view input);
std::string quote_json(std::string_view input);

}  // namespace troupe::text
