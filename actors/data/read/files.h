// Expands a list of files, directories, glob patterns and datasets on the Hub to input files.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/detail/data_chain.h"

namespace troupe::data {

struct File {
  std::string path;  // Absolute, or an s3:// URL.
  std::uint64_t size = 0;
  std::int64_t modified_ns = 0;
  std::int64_t changed_ns = 0;  // The inode's change time, which tools cannot preserve.
  std::string partition;        // A JSON object with the fields that KEY=VALUE directories give, or empty.
};

struct Inputs {
  std::vector<File> files;           // In the order of the list, and by name in each directory and pattern.
  std::vector<std::string> skipped;  // Companion files, such as a README.
  std::vector<std::string> warnings;
  bool are_whole_files = false;  // Each file is a record.
};

// Hidden files and the file for bad records are not inputs. Any thread. Throws NotFound if a path has no
// files, and InvalidArgument if it is a pipe, or a directory that dataset_layout.h refuses.
Inputs find_inputs(const std::vector<std::string>& places, const detail::Settings& settings);

// Like find_inputs(), but returns all files regardless of their names.
std::vector<File> find_files(const std::string& place);

}  // namespace troupe::data
