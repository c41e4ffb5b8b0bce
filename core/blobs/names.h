// Escapes blob names for use in paths, so that they have no "..", hidden files or line breaks. Pure.
#pragma once

#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

// Starts the name of a blob's file while it is written. Other files in that directory may be the user's.
inline constexpr const char* kPartialBlobPrefix = "troupe-partial-";

// Slashes separate the components. Fails with invalid_argument if a component is empty or too long.
Result<std::string> to_path(const std::string& name);
std::string from_path(std::string_view path);

}  // namespace troupe
