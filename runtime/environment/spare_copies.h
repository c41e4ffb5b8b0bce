// Lets a program take over the copy of an upload that an earlier program has left unchanged, which is faster
// than copying many files again. A scratch directory has the layout:
//
//   SCRATCH/work     the copy
//   SCRATCH/state    "troupe copy 1", the tree's blob, and a hash of the files' sizes and times of change
//
// A spare is such a directory, renamed to spare-TREE in the same parent. Thread: any that may block. Failures
// are ignored, because they only cost another copy.
#pragma once

#include <functional>
#include <string>

namespace troupe {

inline constexpr const char* kScratchCopy = "/work";

// Records the state of a copy that has just been made.
void record_copy(const std::string& scratch, const std::string& tree);

// Moves an unchanged spare to `scratch`, which must not exist. Returns false if there is none.
bool take_spare_copy(const std::string& scratch, const std::string& tree);

// Turns `scratch` into a spare if its copy is unchanged. Calls `remove` for it otherwise, and for all spares
// but the two latest.
void retire_copy(const std::string& scratch, const std::function<void(const std::string&)>& remove);

}  // namespace troupe
