// The versions of the code that a sweep's trials ran.
//
// It is pure. The sweep's state owns it, and one thread at a time may use it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace troupe::sweep {

using FileDigests = std::map<std::string, std::string>;  // By path. A deleted file has an empty digest.

struct CodeHistory {
  // Takes the files that are new or have changed. Only a change starts another version.
  void add(const FileDigests& files) {
    bool is_new_version = version == 0;
    for (const auto& [path, digest] : files) {
      if (digests.insert_or_assign(path, digest).second) continue;
      changed.insert(path);
      is_new_version = true;
    }
    if (is_new_version) ++version;
  }

  std::uint32_t version = 0;  // It is 0 until some code is recorded.
  FileDigests digests;        // Of the current version.
  std::set<std::string> changed;
};

}  // namespace troupe::sweep
