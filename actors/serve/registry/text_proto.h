// Reads the text format of Protocol Buffers without a schema.
//
// Pure; any thread. Errors: InvalidArgument with the file and the line.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

namespace troupe::serve {

// Returns an object in which each field is the array of its values, because any field may be repeated. The
// name of an enumerator becomes a string. The text is limited to 1 MiB and 32 levels.
nlohmann::json parse_text_proto(std::string_view text, const std::string& file);

}  // namespace troupe::serve
