// Computes the digests of files and directories, and avoids reading a file whose metadata is unchanged.
//
// Thread: one at a time. Errors: Failure, which names the path.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <functional>
#include <string>
#include <unordered_map>

#include "actors/workflow/definition.h"
#include "actors/workflow/plan.h"

namespace troupe::workflow {

struct Snapshot {
  std::string digest;  // It is empty if the path does not exist.
  Stamp stamp = {};
  std::int64_t modified = 0, changed = 0;  // The latest mtime and ctime of any entry, in nanoseconds.
};

// Returns the mtime in nanoseconds, or 0 if the file is missing.
std::int64_t modification_time(const std::string& path);
// Returns how much later than this time of a file another change may get the same time.
std::int64_t resolution_of(std::int64_t file_time);

class Digests {
 public:
  // Loads the digests that save() has stored. A missing or damaged file only costs time. A directory is
  // compared without the entries for which `is_added` is true.
  Digests(const Workflow& workflow, std::function<bool(const std::string& path)> is_added);

  // The paths are normal and absolute. This one follows all links, as a reader does.
  Snapshot of_input(const std::string& path);
  // This one covers the executable bits and the text of each link, and may follow only the path itself.
  Snapshot of_output(const std::string& path, bool follows_link);
  std::string digest_of_file(const std::string& path, const struct stat& status);  // It must be regular.

  // The results are remembered until one of these is called.
  void forget();
  void forget(const std::string& path);
  void save();  // It ignores errors, and does nothing without a state directory.

 private:
  struct KnownFile {
    std::string identity, digest;
    bool is_settled = false;  // Any later change alters the identity.
  };

  Snapshot examine(const std::string& path, bool is_input, bool follows_link);
  void add_entries(const std::string& path, bool is_input, Snapshot& snapshot);

  std::string cache_file_;
  Untracked untracked_;
  std::function<bool(const std::string& path)> is_added_;
  std::unordered_map<std::string, KnownFile> files_;
  std::vector<std::string> unsettled_;
  PathIndex<Snapshot> inputs_;
  bool has_unsaved_ = false;
};

}  // namespace troupe::workflow
