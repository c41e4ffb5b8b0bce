// The blob that lists the files of a directory, each of which is a blob too:
//
//   troupe tree 1
//   x 1f3a… bin/run          an executable file; "-" is any other file
//   l ../data train/data     a symbolic link and its target
//   d - out                  a directory, which may be empty
//
// Spaces, line breaks and percent signs in names are written as in a URL. Any thread.
#pragma once

#include <functional>
#include <string>

#include "core/base/error.h"

namespace troupe {

inline constexpr const char* kDirectoryListingFormat = "troupe tree 1";

// Returns the path of a blob on this machine, after fetching it if necessary.
using LocateBlob = std::function<std::string(const std::string& blob)>;

// Creates the listed files in `directory`. Fails with mismatch for a later format, and with invalid_argument
// for a path outside the directory. It passes on the exceptions of `locate` and of std::filesystem.
Result<void> unpack_listing(const std::string& listing, const LocateBlob& locate,
                            const std::string& directory);

}  // namespace troupe
