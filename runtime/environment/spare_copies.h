// A later program takes over an unchanged copy of an upload, which is faster than copying many files again.
// The header of the copy's record (core/config/written_files.h) is "troupe copy 2" and the tree's blob.
//
// A spare is a scratch directory, renamed to spare-TREE in the same parent. Thread: any that may block.
// Failures with spares are ignored, because they only cost another copy.
#pragma once

#include <functional>
#include <string>

#include "core/config/written_files.h"

namespace troupe {

// Records the state of a copy that has just been made.
void record_copy(const std::string& scratch, const std::string& tree);

// Moves an unchanged spare to `scratch`, which must not exist. Returns false if there is none.
bool take_spare_copy(const std::string& scratch, const std::string& tree);

// Turns `scratch` into a spare if its copy is unchanged. Calls `remove` for it otherwise, and for all spares
// but the two latest.
void retire_copy(const std::string& scratch, const std::function<void(const std::string&)>& remove);

}  // namespace troupe
