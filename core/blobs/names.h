// Names of blobs as parts of paths: nothing in them climbs, hides or breaks a line. Pure.
#pragma once

#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

// Starts the name of a blob's file while it is written. Other files in that directory may be the user's.
inline constexpr const char* kPartialBlobPrefix = "troupe-partial-";

// With slashes between its parts. invalid_argument: a part is empty, or longer than file systems take.
Result<std::string> to_path(const std::string& name);
std::string from_path(std::string_view path);

}  // namespace troupe
