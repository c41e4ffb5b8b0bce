// Expands a list of files, directories and glob patterns to input files.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::data {

struct File {
  std::string path;  // Absolute.
  std::uint64_t size = 0;
  std::int64_t modified_ns = 0;
  std::int64_t changed_ns = 0;  // The inode's change time, which tools cannot preserve.
};

struct Inputs {
  std::vector<File> files;           // In the order of the list, and by name in each directory and pattern.
  std::vector<std::string> skipped;  // Companion files, such as a README.
};

// Hidden files and the `output` file are not inputs. Any thread. Throws NotFound if a place has no files, and
// InvalidArgument if it is a URL, a pipe or `output`, or if it is a directory that has several splits.
Inputs find_inputs(const std::vector<std::string>& places, const std::string& output);

// Like find_inputs(), but returns all files regardless of their names.
std::vector<File> find_files(const std::string& place);

}  // namespace troupe::data
