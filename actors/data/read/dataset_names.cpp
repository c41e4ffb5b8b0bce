#include "actors/data/read/dataset_names.h"

#include <algorithm>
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
constexpr std::string_view kSplits[] = {"train", "test", "validation", "valid", "val", "dev", "eval"};

template <class Names>
bool is_listed(const Names& names, std::string_view name) {
  return std::ranges::find(names, name) != std::end(names);
}

// Returns the first word of the path that names a split, or an empty string.
std::string split_of(const std::filesystem::path& relative) {
  for (const std::filesystem::path& component : relative) {
    std::string name = uncompressed_name(component);
    for (std::size_t at = 0; at < name.size();) {
      std::size_t end = std::min(name.find_first_of("-_. ", at), name.size());
      std::string word = name.substr(at, end - at);
      if (is_listed(kSplits, word)) return word;
      at = end + 1;
    }
  }
  return {};
}

}  // namespace

bool is_companion_file(const std::filesystem::path& relative) {
  std::filesystem::path name = uncompressed_name(relative);
  if (is_listed(kMetadata, name.string()) || is_listed(kMediaExtensions, name.extension().string()))
    return true;
  // Deeper in the tree, a README can be a document of a source code corpus.
  return !relative.has_parent_path() && is_listed(kDocuments, name.stem().string()) &&
         is_listed(kDocumentExtensions, name.extension().string());
}

std::vector<std::string> first_file_of_each_split(const std::vector<std::filesystem::path>& relative) {
  std::set<std::string> splits;
  std::vector<std::string> files;
  for (const std::filesystem::path& path : relative) {
    std::string split = split_of(path);
    if (split.empty()) return {};
    if (splits.insert(split).second) files.push_back(path);
  }
  return files;
}

}  // namespace troupe::data
