// Records the files that a process and its descendants use, through a library in LD_PRELOAD.
// docs/design/observation.md describes the mechanism and its limits.
//
// Thread: any for the functions, and one at a time for an object. Errors: Failure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "actors/support/observation/protocol.h"

namespace troupe::observation {

// Starts an empty log, writes the library into `directory` or else a private temporary one, and returns the
// NAME=VALUE entries for the environment of `program`. `fields` are those of `Field`.
std::vector<std::string> begin_observing(const char* variable, const std::vector<std::string>& fields,
                                         const std::string& directory, const std::string& program);

struct Access {
  std::optional<std::uint64_t> version = {};      // If the file was read, its version_of() at the first time.
  std::optional<bool> was_found = {};             // The result of the last search for the path.
  std::optional<std::uint32_t> other_trial = {};  // The writer of what a trial has read, or 0 for several.
  bool was_missed = false;                        // Any search has failed.
  bool is_listed = false, is_created = false, is_written = false, was_removed = false;
  std::optional<std::uint64_t> updated_version = {};  // What it had when it was first opened for updates.
  std::optional<std::uint64_t> link_hash = {};        // If the text of the link was read, its hash_of().
  // An access through symbolic links counts both for the path that the program has named and for its target.
  bool is_named = false, has_links = false;
  std::vector<std::string> names = {};  // The paths that have led to this target.
  bool is_read_first = false;           // It was read before it was written.
};

class Accesses {
 public:
  // Adds the entries that the log has gained since the last call. Returns false if it does not exist.
  // A file that was opened for updates counts as written once it has changed.
  bool read(const std::string& log);
  // Takes complete entries, and returns the size of those. It skips any that are damaged.
  std::size_t add(std::string_view entries);

  const std::unordered_map<std::string, Access>& files() const { return files_; }
  std::vector<std::string> unobserved_programs() const;

 private:
  void add_entry(Event event, std::uint64_t number, const std::string& text);
  Access& add_access(Event event, std::uint64_t number, const std::string& path);

  std::unordered_map<std::string, Access> files_;  // By the normal, absolute path.
  std::map<std::string, int> unstarted_;           // By the name of a program.
  std::map<std::string, std::uint64_t> offsets_;   // By log.
};

std::optional<std::uint64_t> version_of(const std::string& path);  // A missing file has none.

// Tells the files of a project from installed software and from the state of tools.
class Scope {
 public:
  explicit Scope(std::string project);  // The directory is absolute, and has no symbolic links.

  bool contains(const std::string& path);

 private:
  bool contains_directory(const std::string& path);

  std::string project_, troupe_home_, troupe_blobs_, troupe_programs_;
  std::unordered_map<std::string, bool> directories_;
};

// Returns whether the name is that of a script or of a file with settings.
bool is_source_file(std::string_view path);

}  // namespace troupe::observation
