// Tells which files a program has written to a temporary copy of its directory. The record is on the disk, so
// another process can keep those files after a crash. A scratch directory has the layout:
//
//   SCRATCH/work     the copy
//   SCRATCH/state    a header, and each original file's path, mode, size and time of change
//
// Any thread may call the functions, which block on the file system. Python's caches do not count, because
// Python checks them against their sources, and can write them again.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe {

inline constexpr const char* kScratchCopy = "/work";
inline constexpr const char* kCopyState = "/state";

// Returns the record that would describe the copy as it is now, or an empty string after a failure.
std::string describe_copy(const std::string& scratch, const std::string& header);
std::string read_copy_record(const std::string& scratch);  // It is empty if there is none.
// Adds files of the copy, with their full paths, to the record. After a failure, they count as written.
void record_original_files(const std::string& scratch, const std::vector<std::string>& paths);

// Returns the relative paths of the new and changed files. Without a record, those are all files.
Result<std::set<std::string>> list_written_files(const std::string& scratch);
// Moves those files away, as keep_files() does. Returns an empty string if there are none. After an error,
// the copy must not be removed.
Result<std::string> keep_written_files(const std::string& scratch, const std::string& name,
                                       const std::string& owner_directory = "");

// For a part of a node's state: keeps the written files of all scratch directories below `root`, the
// directories that have replaced a program's missing working directory, and the kept files of users. After an
// error, `root` must not be removed. The entries of `root` whose names do not start with `prefix` are
// skipped.
Result<void> keep_written_files_below(const std::string& root, const std::string& owner_directory = "",
                                      const std::string& prefix = "");

// Another account's abandoned directory could lead root to any file, so it must be left to that account.
bool is_own_directory(const std::string& path);

// Starts the names of the temporary directories of a process, and is followed by its ID.
inline constexpr const char* kTemporaryDirectoryPrefix = "troupe-files-";
// Removes this account's temporary directories whose processes have exited, and keeps their written files.
void retire_abandoned_directories();

}  // namespace troupe
