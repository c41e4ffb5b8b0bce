// What Troupe and the preloaded library agree on. docs/design/observation.md describes the mechanism.
//
// Constants only, because the library uses no C++ runtime.
#pragma once

#include <sys/stat.h>

namespace troupe::observation {

// A trial inside a workflow step has both variables. Their fields are those of `Field`.
inline constexpr const char* kStepVariable = "TROUPE_OBSERVE_STEP";
inline constexpr const char* kTrialVariable = "TROUPE_OBSERVE_TRIAL";
inline constexpr char kFieldSeparator = '\x1f';
enum Field : unsigned char { kLog, kProject, kSweep, kOwnFiles, kWriters, kTrial, kFirstPattern };

// An entry of the log is the event, a decimal number, a space, an absolute path and NUL. If the path leads
// through symbolic links, kFieldSeparator and the path without links follow it.
inline constexpr const char* kLogHeader = "troupe accesses 1";
enum class Event : char {
  read = 'R',  // The number is the version_of() the file.
  found = 'P',
  missed = 'M',
  listed = 'L',
  created = 'C',
  changed = 'W',
  removed = 'G',
  read_link = 'K',          // The number is the hash_of() its text.
  opened_for_update = 'U',  // The number is the version_of() the file.
  discarded = 'D',          // The last read does not count, because the file was truncated right afterward.
  read_foreign = 'O',       // The number is that of the other trial that has written the file.
  // These three have the name of a program instead of a path.
  executing = 'X',
  not_executed = 'F',
  started = 'S',
};

inline constexpr unsigned long long version_of(const struct stat& status) {
  constexpr unsigned long long kOdd = 0x9e3779b97f4a7c15;
  return (static_cast<unsigned long long>(status.st_mtim.tv_sec) * 1'000'000'000 + status.st_mtim.tv_nsec) *
             kOdd +
         status.st_size;
}

// FNV-1a. `hash` is that of the text before this one.
inline constexpr unsigned long long hash_of(const char* text, unsigned long long hash = 0xcbf29ce484222325) {
  for (; *text != 0; ++text) hash = (hash ^ static_cast<unsigned char>(*text)) * 0x100000001b3;
  return hash;
}

}  // namespace troupe::observation
