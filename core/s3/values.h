// Parses the small text formats in AWS responses and configuration files. All functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::s3 {

// Returns the text of the first element with this name, with entities decoded, or "" if there is none or
// the XML is malformed.
std::string xml_text(std::string_view xml, const std::string& element);

// Returns the Unix time of an ISO 8601 timestamp such as "2030-01-02T03:04:05.678+01:00". The default zone is
// UTC.
std::optional<std::int64_t> parse_timestamp(const std::string& text);

// Splits a command at spaces, honoring a shell's quotes and backslashes, without any expansion. Returns
// nothing if a quote or an escape is incomplete.
std::optional<std::vector<std::string>> split_command(std::string_view command);

// Returns whether the text has control characters, which must not reach an HTTP header.
bool has_control_characters(std::string_view text);

}  // namespace troupe::s3
