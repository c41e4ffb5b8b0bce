// The naming conventions of dataset directories. All functions are pure.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace troupe::data {

// Returns whether a file describes the dataset or holds media instead of text records. The path is relative
// to the dataset's directory.
bool is_companion_file(const std::filesystem::path& relative);

// If every file belongs to a split such as train or test, returns the first file of each split. Otherwise,
// the result is empty. The paths are relative to the dataset's directory.
std::vector<std::string> first_file_of_each_split(const std::vector<std::filesystem::path>& relative);

}  // namespace troupe::data
