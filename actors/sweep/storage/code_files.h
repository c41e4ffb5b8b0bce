// Notices when the files that make up a sweep's program change, and copies them into the sweep's directory.
//
// These are the program, and the scripts and settings that the command names or that trials read, unless
// trials write them. Files that cannot be
// read count as deleted. One thread at a time may use it.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "actors/sweep/config/config.h"
#include "actors/sweep/state/code_history.h"

namespace troupe::sweep {

inline constexpr std::size_t kMaxCodeFiles = 1000;

class CodeFiles {
 public:
  // `plan` and `history` must outlive it. `directory` is the sweep's.
  CodeFiles(const Plan& plan, const CodeHistory& history, std::string directory);

  bool add(const std::vector<std::string>& names);  // Returns whether any of the files is new.
  // Returns the files that differ from the history. It skips the check while that would take more than a
  // twentieth of the time.
  FileDigests differences();
  // Copies the small text files among these to code/VERSION in the sweep's directory, except those outside
  // the program's directory and those whose names suggest secrets. Throws Failure or std::filesystem_error.
  void keep_copies(const FileDigests& files, const std::string& directory) const;

 private:
  struct File {
    std::string stamp = "unknown";  // The digest is computed again when this changes.
    std::string digest;
  };
  std::string path_of(const std::string& name) const;

  const Plan& plan_;
  const CodeHistory& history_;
  std::string directory_;
  std::map<std::string, File> files_;  // By the path relative to the program's directory.
  std::chrono::steady_clock::time_point next_check_{};
};

}  // namespace troupe::sweep
