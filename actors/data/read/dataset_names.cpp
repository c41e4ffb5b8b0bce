#include "actors/data/read/dataset_names.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string_view>

#include "actors/data/read/formats.h"

namespace troupe::data {
namespace {

constexpr std::string_view kDocuments[] = {"readme", "license", "licence", "copying", "notice", "citation"};
constexpr std::string_view kDocumentExtensions[] = {"", ".md", ".txt", ".rst", ".cff", ".bib"};
constexpr std::string_view kMetadata[] = {"_success",          "_metadata",          "_common_metadata",
                                          "dataset_info.json", "dataset_infos.json", "dataset_dict.json",
                                          "md5sums",           "sha256sums"};
constexpr std::string_view kMediaExtensions[] = {".png",  ".jpg", ".jpeg", ".gif", ".webp", ".bmp", ".tif",
                                                 ".tiff", ".ico", ".wav",  ".mp3", ".flac", ".ogg", ".mp4"};
// Beside tables, these are the loading script and the documentation, but elsewhere they can be a corpus.
constexpr std::string_view kScriptExtensions[] = {".py",   ".ipynb", ".sh",   ".md",
                                                  ".yaml", ".yml",   ".toml", ".pdf"};
constexpr std::string_view kStructuredExtensions[] = {".parquet", ".arrow", ".json", ".jsonl",
                                                      ".ndjson",  ".csv",   ".tsv"};
constexpr std::string_view kGenericShardNames[] = {"data", "part", "shard", "chunk"};
constexpr std::string_view kSplits[] = {"train", "test", "validation", "valid", "val", "dev", "eval"};

template <class Names>
bool is_listed(const Names& names, std::string_view name) {
  return std::ranges::find(names, name) != std::end(names);
}

bool is_table(const std::filesystem::path& relative) {
  return relative.extension() == ".parquet" || relative.extension() == ".arrow";
}

bool is_structured(const std::filesystem::path& relative) {
  return is_listed(kStructuredExtensions,
                   std::filesystem::path(uncompressed_name(relative)).extension().string());
}

// Hugging Face names a shard SPLIT-00000-of-00002, and a split can have any name, such as train_sft.
std::string shard_prefix(const std::string& name) {
  std::size_t hyphen = name.find('-');
  if (hyphen == name.npos) return {};
  std::size_t after_number = name.find_first_not_of("0123456789", hyphen + 1);
  return after_number != hyphen + 1 && after_number == name.find("-of-") && after_number != name.npos
             ? name.substr(0, hyphen)
             : "";
}

}  // namespace

bool is_dataset_document(const std::filesystem::path& relative) {
  std::filesystem::path name = uncompressed_name(relative);
  // Deeper in the tree, a README can be a document of a source code corpus.
  return !relative.has_parent_path() && is_listed(kDocuments, name.stem().string()) &&
         is_listed(kDocumentExtensions, name.extension().string());
}

std::vector<bool> find_companion_files(const RelativePaths& relative) {
  bool has_tables = std::ranges::any_of(relative, is_table);
  std::vector<bool> found;
  for (const std::filesystem::path& path : relative) {
    std::filesystem::path name = uncompressed_name(path);
    std::string extension = name.extension();
    // The datasets library writes state.json and cache-*.arrow.
    bool accompanies_tables = name == "state.json" || name == "requirements.txt" ||
                              is_listed(kScriptExtensions, extension) ||
                              (extension == ".arrow" && name.string().starts_with("cache-"));
    found.push_back(is_listed(kMetadata, name.string()) || is_listed(kMediaExtensions, extension) ||
                    is_dataset_document(path) || (has_tables && accompanies_tables));
  }
  return found;
}

std::string split_of(const std::filesystem::path& relative) {
  for (const std::filesystem::path& component : relative) {
    std::string name = uncompressed_name(component);
    std::string prefix = shard_prefix(name);
    for (std::size_t at = 0; at < name.size();) {
      std::size_t end = std::min(name.find_first_of("-_. ", at), name.size());
      std::string word = name.substr(at, end - at);
      if (is_listed(kSplits, word)) return prefix.starts_with(word + "_") ? prefix : word;
      at = end + 1;
    }
  }
  std::string prefix = is_table(relative) ? shard_prefix(relative.filename()) : "";
  // save_to_disk() writes SPLIT/data-00000-of-00001.arrow.
  if (prefix == "data" && relative.extension() == ".arrow") return relative.parent_path().filename();
  return is_listed(kGenericShardNames, prefix) ? "" : prefix;
}

RelativePaths first_file_of_each_split(const RelativePaths& relative) {
  bool has_structured_splits = std::ranges::any_of(
      relative, [](const auto& path) { return is_structured(path) && split_of(path).starts_with("train"); });
  std::set<std::string> splits;
  RelativePaths files;
  bool has_other_files = false;
  for (const std::filesystem::path& path : relative) {
    std::string split = has_structured_splits && !is_structured(path) ? "" : split_of(path);
    has_other_files |= split.empty();
    if (!split.empty() && splits.insert(split).second) files.push_back(path);
  }
  return !has_other_files || (has_structured_splits && files.size() > 1) ? files : RelativePaths();
}

std::vector<std::string> configurations_of(const RelativePaths& relative) {
  std::set<std::string> directories;
  for (const std::filesystem::path& path : relative)
    if (is_table(path) && path.filename().string().find("-00000-of-") != std::string::npos)
      directories.insert(path.parent_path());
  return {directories.begin(), directories.end()};
}

RelativePaths conflicting_shards(const RelativePaths& relative) {
  auto ending = [](const std::filesystem::path& path) {
    return path.string().substr(path.string().rfind("-of-"));
  };
  std::map<std::filesystem::path, std::filesystem::path> first_by_prefix;
  for (const std::filesystem::path& path : relative) {
    std::string prefix = is_table(path) ? shard_prefix(path.filename()) : "";
    if (prefix.empty()) continue;
    const std::filesystem::path& first =
        first_by_prefix.emplace(path.parent_path() / prefix, path).first->second;
    // A hash can follow the total.
    if (std::atol(ending(first).c_str() + 4) != std::atol(ending(path).c_str() + 4)) return {first, path};
  }
  return {};
}

}  // namespace troupe::data
