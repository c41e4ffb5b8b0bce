// Finds the files that make up a sweep's program, notices when they change, and copies them into the sweep's
// directory.
//
// These are the program, the scripts and settings that the command names, and the scripts and settings whose
// names occur in any of these, such as the modules that a script imports. Files that cannot be read count as
// deleted. One thread at a time may use it.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "actors/sweep/config/config.h"
#include "actors/sweep/state/code_history.h"

namespace troupe::sweep {

class CodeFiles {
 public:
  // `plan` and `history` must outlive it.
  CodeFiles(const Plan& plan, const CodeHistory& history);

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
  std::map<std::string, File> files_;  // By the path relative to the program's directory.
  std::chrono::steady_clock::time_point next_check_{};
};

}  // namespace troupe::sweep
