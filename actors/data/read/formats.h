// Detects the format of a file from its name and its first bytes. All functions are pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "actors/data/read/records.h"

namespace troupe::data {

// Returns why a file that starts with these decompressed bytes cannot be read, as the rest of a sentence that
// starts with its path. The result is empty if the bytes can be text.
std::string unsupported_format(std::string_view head, bool has_known_encoding);

// Returns the format of a file whose records are converted to JSON Lines (containers.h).
std::optional<Format> detect_container(std::string_view head);
const char* format_name(Format format);

// Returns the lowercase file name without the extension of a compression format.
std::string uncompressed_name(const std::string& path);

// Selects the format from the settings, else from the extension, else from the first text of the file.
Layout detect_layout(const std::string& path, std::string_view head, const detail::Settings& settings);

}  // namespace troupe::data
