// Saves the files that a user's program has written to a temporary directory, before Troupe removes that
// directory. Troupe never deletes kept files.
//
// Any thread may call the functions, which block on the file system.
#pragma once

#include <set>
#include <string>

#include "core/base/error.h"

namespace troupe {

inline constexpr const char* kKeptFilesVariable = "TROUPE_KEPT_FILES";

// Returns the directory for the kept files of a user's directory on a node, or of this account if it is
// empty.
Result<std::string> kept_files_directory(const std::string& owner_directory = "");

// Moves `files`, whose paths are relative to `directory`, to a new directory whose name begins with `name`.
// Returns a sentence that tells the user where they are. After an error, the rest is still in `directory`.
Result<std::string> keep_files(const std::string& directory, const std::set<std::string>& files,
                               const std::string& name, const std::string& owner_directory = "");

}  // namespace troupe
