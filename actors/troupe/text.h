// Text helpers, with the same rules as Troupe's own flags and files (docs/reference/units.md).
//
//   auto timeout = troupe::text::parse_duration("1h30m");
//   std::int64_t bytes = troupe::text::parse_size("8Gi");
//
// The included headers add format_duration, format_size, quote_json, is_utf8 and StatusLine.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/text/encoding.h"
#include "core/text/json.h"
#include "core/text/status_line.h"
#include "core/text/units.h"
#include "core/text/utf8.h"
#include "troupe/detail/library_abi.h"

namespace troupe::text {

// Both functions are thread-safe and throw InvalidArgument, which quotes the input and shows valid examples.
std::chrono::nanoseconds parse_duration(std::string_view input);
std::int64_t parse_size(std::string_view input);

// Returns the text of a UTF-8 file without its byte order mark. For any other encoding, it throws
// InvalidArgument, which names the file and the line. Thread-safe.
std::string to_utf8(std::string_view bytes, std::string_view file = "the text");

}  // namespace troupe::text
