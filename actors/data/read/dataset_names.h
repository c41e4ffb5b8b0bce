// The naming conventions of dataset directories, which follow Hugging Face datasets and Spark. All functions
// are pure.
#pragma once

#include <filesystem>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::data {

// The paths are relative to the dataset's directory.
using RelativePaths = std::vector<std::filesystem::path>;

// Returns image, audio or video, which is the field that has such a file, or an empty string.
std::string media_kind(const std::filesystem::path& name);
bool is_reserved(const std::filesystem::path& relative, bool are_documents);  // Such as _SUCCESS.
// Returns whether a file is the README, license or citation of the dataset.
bool is_dataset_document(const std::filesystem::path& relative);
// Returns, for each file, whether it describes the dataset or holds media instead of records. Where each file
// is a document, as in a corpus of source code, fewer names have such a meaning.
std::vector<bool> find_companion_files(const RelativePaths& relative, bool are_documents);

// Returns the usual extension of a file's format, such as .jsonl for a.ndjson.gz, or an empty string.
std::string data_extension(const std::filesystem::path& name);
// Returns whether such files always have records. Files of .json and .txt often describe a dataset.
bool is_record_format(std::string_view extension);
bool is_script_or_log(const std::filesystem::path& name);  // Or documentation, such as Markdown.

// Returns the splits of each file. A name such as train_test.jsonl gives several, and data.jsonl gives none.
std::vector<std::set<std::string>> splits_by_name(const RelativePaths& relative);
bool has_word(const std::filesystem::path& relative, std::string_view word);
// Returns the split that a word such as dev or testing stands for, or an empty string.
std::string split_of_keyword(std::string_view word);
// Returns the directories in which the numbering of Hugging Face shards starts. Several such directories are
// configurations of the dataset, which often overlap.
std::vector<std::string> configurations_of(const RelativePaths& relative);
// Returns two files of one directory that belong to different numberings, such as data-00000-of-00001 and
// data-00000-of-00003, or nothing.
RelativePaths conflicting_shards(const RelativePaths& relative);
// Returns File::partition for each file. As in pyarrow, a key has integers if all its values are integers,
// unless all values stay strings, as in Ray.
std::vector<std::string> partitions_of(const RelativePaths& relative, bool are_strings = false);

// Matches a glob pattern, in which ** stands for any number of directories. Wildcards skip hidden names.
bool matches_path(const std::filesystem::path& pattern, const std::filesystem::path& relative);
// Also returns true if the pattern matches a directory above the file.
bool selects_path(const std::filesystem::path& pattern, const std::filesystem::path& relative);

}  // namespace troupe::data
