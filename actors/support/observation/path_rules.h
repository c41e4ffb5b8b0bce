// Decides which paths are observed, which ones trials may share, and who has written a file.
//
// The preloaded library also uses these pure functions, so they need no C++ runtime.
#pragma once

#include <fnmatch.h>

#include <cstring>
#include <initializer_list>

#include "actors/support/observation/protocol.h"

namespace troupe::observation {

// It is true for the directory itself.
inline bool is_inside(const char* path, const char* directory) {
  std::size_t size = std::strlen(directory);
  return std::strncmp(path, directory, size) == 0 && (path[size] == '/' || path[size] == 0);
}

inline bool is_installed(const char* path) {
  for (const char* part : {"/site-packages", "/dist-packages", "/lib/python3", "/__pycache__"}) {
    if (std::strstr(path, part) != nullptr) return true;
  }
  return false;
}

// Projects also live below /usr, /opt and /var, as in /usr/src/app.
inline bool belongs_to_system(const char* path) {
  if (is_inside(path, "/dev/shm") || is_inside(path, "/run/media")) return false;
  static constexpr const char* kTrees[] = {
      "/proc",       "/sys",      "/dev",       "/run",          "/nix",         "/snap",
      "/var/cache",  "/var/log",  "/var/run",   "/var/lib/dpkg", "/var/lib/rpm", "/var/lib/sss",
      "/opt/amazon", "/opt/hpcx", "/opt/intel", "/opt/nvidia",   "/opt/rh",      "/opt/rocm"};
  for (const char* tree : kTrees) {
    if (is_inside(path, tree)) return true;
  }
  for (const char* prefix : {"/usr/local", "/usr"}) {
    if (is_inside(path, prefix)) path += std::strlen(prefix);
  }
  static constexpr const char* kParts[] = {"/bin",     "/sbin",    "/lib",   "/lib32", "/lib64",
                                           "/libexec", "/include", "/share", "/etc",   "/cuda"};
  for (const char* part : kParts) {
    if (is_inside(path, part)) return true;
  }
  return std::strncmp(path, "/cuda-", std::strlen("/cuda-")) == 0;
}

inline bool is_covered(const char* path, const char* project) {
  if (is_inside(path, project)) return !is_installed(path + std::strlen(project));
  return !is_installed(path) && !belongs_to_system(path);
}

// `fields` are those of a trial. Tools keep their caches and settings in hidden directories.
inline bool may_be_shared(const char* path, const char* const* fields, int count) {
  const char* project = fields[kProject];
  std::size_t common = 0;
  while (path[common] != 0 && path[common] == project[common]) ++common;
  const char* hidden = std::strstr(path + (common > 0 ? common - 1 : 0), "/.");
  if (is_inside(path, fields[kSweep]) || (hidden != nullptr && std::strchr(hidden + 1, '/') != nullptr))
    return true;
  const char* relative = project[common] == 0 && path[common] == '/' ? path + common + 1 : path;
  for (int field = kFirstPattern; field < count; ++field) {
    if (::fnmatch(fields[field], *fields[field] == '/' ? path : relative, FNM_LEADING_DIR) == 0) return true;
  }
  return false;
}

// Each path that trials have written has a symbolic link in the sweep's directory. Its text is "WRITER", or
// "WRITER UPDATER VERSION" once a trial has opened that version of the file for updates.
struct Writers {
  static constexpr unsigned long long kSeveral = 0, kNone = ~0ULL;

  explicit Writers(const char* text) {
    for (unsigned long long* number : {&writer, &updater, &version}) {
      if (*text != 0) *number = 0;
      for (; *text != 0 && *text++ != ' ';) *number = 10 * *number + (text[-1] - '0');
    }
  }
  static unsigned long long both(unsigned long long first, unsigned long long second) {
    return first == kNone || first == second ? second : kSeveral;
  }
  // Opening a file counts as writing only if the file has changed.
  unsigned long long of_version(unsigned long long present) const {
    return updater == kNone || present == version ? writer : both(writer, updater);
  }

  unsigned long long writer = kNone, updater = kNone, version = 0;
};

}  // namespace troupe::observation
