// Tells what a program has changed in its copy of an upload. The files that it has written are kept. A later
// program takes over an unchanged copy, which is faster than copying many files again. A scratch directory
// has the layout:
//
//   SCRATCH/work     the copy
//   SCRATCH/state    "troupe copy 2", the tree's blob, and each file's path, mode, size and time of change
//
// A spare is such a directory, renamed to spare-TREE in the same parent. Thread: any that may block. Failures
// with spares are ignored, because they only cost another copy.
#pragma once

#include <functional>
#include <string>

#include "core/base/error.h"

namespace troupe {

inline constexpr const char* kScratchCopy = "/work";
inline constexpr const char* kCopyState = "/state";

// Records the state of a copy that has just been made.
void record_copy(const std::string& scratch, const std::string& tree);

// Moves the new and changed files of the copy away; see keep_files(). Without a record, those are all files.
// Returns an empty string if there are none. After an error, the copy must not be removed.
Result<std::string> keep_written_files(const std::string& scratch, const std::string& name,
                                       const std::string& owner_directory);

// Moves an unchanged spare to `scratch`, which must not exist. Returns false if there is none.
bool take_spare_copy(const std::string& scratch, const std::string& tree);

// Turns `scratch` into a spare if its copy is unchanged. Calls `remove` for it otherwise, and for all spares
// but the two latest.
void retire_copy(const std::string& scratch, const std::function<void(const std::string&)>& remove);

}  // namespace troupe
