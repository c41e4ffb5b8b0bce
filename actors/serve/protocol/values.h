// The datatypes, shapes and rows of a model's inputs and outputs (troupe/serve.h). Thread: any.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/serve.h"

namespace troupe::serve {

std::string datatype_of(const Value& value);
std::string_view to_datatype(DType dtype);                 // For example, FP32 for f32.
std::optional<DType> to_dtype(std::string_view datatype);  // Returns nothing for BYTES or an unknown type.
std::string to_string(const Shape& shape);                 // "[-1,64]"
bool fits(const Shape& given, const Shape& expected);
std::int64_t count_of(const Shape& shape);  // Returns the number of elements, or -1 if it is too large.

// These concatenate the rows of several requests, and split them again.
Values join_rows(const std::vector<const Values*>& parts);
std::vector<Values> split_rows(Values all, const std::vector<std::int64_t>& rows);

// Troupe's own loaders take the requests of a batch one by one. A value with this name follows each request,
// and each response.
inline constexpr std::string_view kSeparatorName = ".end";  // The Python runner uses it too.
Values pack_requests(const std::vector<const Values*>& parts);
std::vector<Values> unpack_responses(Values all);

// The last input of a model that takes parameters.
inline constexpr std::string_view kParametersName = ".parameters";  // The Python runner uses it too.
Value parameters_value(std::string json);

// The only value of a plain HTTP request or response (plain.h).
inline constexpr std::string_view kPlainName = ".plain";

// Represents a null among the strings of a request to a model with an informational signature. It is not
// valid UTF-8.
inline constexpr std::string_view kMissingText = "\xff";

Values zeros_for(const Signature& signature);  // Returns one row.

}  // namespace troupe::serve
