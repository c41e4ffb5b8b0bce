// A file that a Python function has read. Results are reused only while it is unchanged. Any thread.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

namespace troupe::data {

struct OpenedFile {
  bool operator<(const OpenedFile& other) const {
    return std::tie(path, size, changed_ns) < std::tie(other.path, other.size, other.changed_ns);
  }

  std::string path;
  std::int64_t size = 0, changed_ns = 0;  // Both are 0 if the file is missing.
};

inline OpenedFile state_of_file(const std::string& path) {
  struct stat found{};
  if (::stat(path.c_str(), &found) != 0) found = {};
  return {path, found.st_size, found.st_ctim.tv_sec * std::int64_t{1'000'000'000} + found.st_ctim.tv_nsec};
}

inline bool is_unchanged(const OpenedFile& file) {
  const OpenedFile now = state_of_file(file.path);
  return now.size == file.size && now.changed_ns == file.changed_ns;
}

// The JSON list has an array of the three members for each file.
template <class Json>
std::vector<OpenedFile> opened_files_in(const Json& list) {
  std::vector<OpenedFile> files;
  for (const auto& file : list) files.push_back({file.at(0), file.at(1), file.at(2)});
  return files;
}

}  // namespace troupe::data
