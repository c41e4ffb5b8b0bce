// Which files are meant: of a list of files, folders and patterns.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::data {

struct File {
  std::string path;
  std::uint64_t size = 0;
  std::int64_t changed = 0;  // when: nanoseconds
};

// In the order of the list, and by name in each folder and pattern, with absolute paths; hidden ones are left
// out, and `written`. Any thread. NotFound: one of them means none; InvalidArgument: it is a pipe, or
// `written`.
std::vector<File> files_of(const std::vector<std::string>& places, const std::string& written = {});

}  // namespace troupe::data
