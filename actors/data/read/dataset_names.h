// The naming conventions of dataset directories. All functions are pure.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace troupe::data {

// The paths are relative to the dataset's directory.
using RelativePaths = std::vector<std::filesystem::path>;

// Returns whether a file is the README, license or citation of the dataset.
bool is_dataset_document(const std::filesystem::path& relative);
// Returns, for each file, whether it describes the dataset or holds media instead of records.
std::vector<bool> find_companion_files(const RelativePaths& relative);

// Returns the first word of the path that names a split, such as train or test, or an empty string.
std::string split_of(const std::filesystem::path& relative);
// Returns the first file of each split. The result is empty if a file belongs to no split, as in a corpus of
// source code with a test directory, unless Parquet, JSON or CSV files form a train split and another split.
RelativePaths first_file_of_each_split(const RelativePaths& relative);
// Returns the directories in which the numbering of Hugging Face shards starts. Several such directories are
// configurations of the dataset, which often overlap.
std::vector<std::string> configurations_of(const RelativePaths& relative);
// Returns two files of one directory that belong to different numberings, such as data-00000-of-00001 and
// data-00000-of-00003, or nothing.
RelativePaths conflicting_shards(const RelativePaths& relative);
// Returns File::partition for each file. As in pyarrow, a key has integers if all its values are integers.
std::vector<std::string> partitions_of(const RelativePaths& relative);

}  // namespace troupe::data
