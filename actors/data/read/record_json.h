// Converts between records and the JSON that Python's json module reads and writes. Thread-safe.
//
// That JSON can have NaN and Infinity, and {"$bytes": BASE64} stands for binary data. Integers beyond 64 bits
// and strings with unpaired surrogates are kept as opaque binary values, and are written back unchanged.
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

#include "troupe/detail/record_functions.h"

namespace troupe::data {

// A problem with one record, which does not fail the run.
struct MalformedRecord : std::runtime_error {
  using std::runtime_error::runtime_error;
};

Record parse_json(std::string_view json);  // Throws MalformedRecord.
// Wraps each of those values, except binary data, in an object, so that a strict parser accepts it.
std::string tag_python_values(std::string_view json);
// These throw MalformedRecord for invalid UTF-8.
void append_json(const Record& value, std::string& to);
std::string dump_json(const Record& value);
std::string bytes_as_json(std::string_view bytes);

}  // namespace troupe::data
