#include "actors/data/read/dataset_names.h"

#include <fnmatch.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string_view>

#include "actors/data/read/formats.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

constexpr std::string_view kDocuments[] = {"readme", "license", "licence", "copying", "notice", "citation"};
constexpr std::string_view kDocumentExtensions[] = {"", ".md", ".txt", ".rst", ".cff", ".bib"};
constexpr std::string_view kMetadata[] = {"_success",          "_metadata",          "_common_metadata",
                                          "dataset_info.json", "dataset_infos.json", "dataset_dict.json",
                                          "md5sums",           "sha256sums"};
constexpr std::string_view kImageExtensions[] = {".png", ".jpg", ".jpeg", ".gif", ".webp",
                                                 ".bmp", ".tif", ".tiff", ".ico", ".avif"};
constexpr std::string_view kAudioExtensions[] = {".wav", ".mp3", ".flac", ".ogg", ".opus", ".m4a", ".aiff"};
constexpr std::string_view kVideoExtensions[] = {".mp4", ".mkv", ".mov", ".avi", ".webm"};
// Beside tables, these are the loading script and the documentation, but elsewhere they can be a corpus.
constexpr std::string_view kScriptExtensions[] = {".py",   ".ipynb", ".sh",   ".md",
                                                  ".yaml", ".yml",   ".toml", ".pdf"};
constexpr std::string_view kGenericShardNames[] = {"data", "part", "shard", "chunk"};
constexpr std::string_view kNamesThatDatasetsIgnores[] = {"readme.md", "config.json", "dummy_data.zip"};

template <class Names>
bool is_listed(const Names& names, std::string_view name) {
  return std::ranges::find(names, name) != std::end(names);
}

bool is_table(const std::filesystem::path& relative) {
  return relative.extension() == ".parquet" || relative.extension() == ".arrow";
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

std::vector<std::string> words_in(std::string name) {
  std::ranges::replace_if(
      name, [](char one) { return std::string_view("-._ 0123456789").find(one) != std::string::npos; }, '/');
  return text::split(name, '/');
}

std::set<std::string> splits_in_words(const std::string& name) {
  std::set<std::string> splits;
  for (const std::string& word : words_in(name)) splits.insert(split_of_keyword(word));
  splits.erase("");
  return splits;
}

// push_to_hub() writes data/SPLIT-00000-of-00001.parquet.
std::set<std::string> splits_of_pushed_shard(const std::filesystem::path& relative) {
  if (!matches_path("data/*-[0-9][0-9][0-9][0-9][0-9]-of-[0-9][0-9][0-9][0-9][0-9]*.*", relative)) return {};
  std::string name = relative.filename();
  return {name.substr(0, name.rfind('-', name.find("-of-") - 1))};
}

// save_to_disk() writes SPLIT/data-00000-of-00001.arrow.
std::set<std::string> splits_of_saved_shard(const std::filesystem::path& relative) {
  bool is_saved = relative.extension() == ".arrow" && shard_prefix(relative.filename()) == "data";
  return is_saved && relative.has_parent_path() ? std::set{relative.parent_path().filename().string()}
                                                : std::set<std::string>();
}

std::set<std::string> splits_of_directory(const std::filesystem::path& relative) {
  return splits_in_words(relative.parent_path());
}

// Pushed shards keep the names of their splits, such as train_sft, outside of the directory data too.
std::set<std::string> splits_of_file_name(const std::filesystem::path& relative) {
  std::string prefix = shard_prefix(relative.filename());
  std::set<std::string> splits = splits_in_words(relative.filename());
  bool is_custom =
      splits.empty()
          ? is_table(relative) && !prefix.empty() && !is_listed(kGenericShardNames, prefix)
          : !split_of_keyword(prefix.substr(0, prefix.find('_'))).empty() && prefix.find('_') != prefix.npos;
  return is_custom ? std::set{prefix} : splits;
}

std::vector<std::string> components_of(const std::filesystem::path& path) {
  std::vector<std::string> components;
  for (const std::filesystem::path& component : path)
    if (!component.empty() && component != ".") components.push_back(component);
  return components;
}

}  // namespace

// Spark ignores names that begin with an underscore, such as _temporary, and datasets ignores __MACOSX.
bool is_reserved(const std::filesystem::path& relative, bool are_documents) {
  auto is_marked = [&](const std::filesystem::path& name) {
    return name.string().starts_with(are_documents ? "__" : "_") &&
           name.string().find('=') == std::string::npos;
  };
  return std::ranges::any_of(are_documents ? relative.parent_path() : relative, is_marked);
}

std::string media_kind(const std::filesystem::path& name) {
  std::string extension = text::lowercase(name.extension().string());
  if (is_listed(kImageExtensions, extension)) return "image";
  return is_listed(kAudioExtensions, extension)   ? "audio"
         : is_listed(kVideoExtensions, extension) ? "video"
                                                  : "";
}

bool is_dataset_document(const std::filesystem::path& relative) {
  std::filesystem::path name = uncompressed_name(relative);
  // Deeper in the tree, a README can be a document of a source code corpus.
  return !relative.has_parent_path() && is_listed(kDocuments, name.stem().string()) &&
         is_listed(kDocumentExtensions, name.extension().string());
}

std::vector<bool> find_companion_files(const RelativePaths& relative, bool are_documents) {
  bool has_tables = std::ranges::any_of(relative, is_table);
  std::vector<bool> found;
  for (const std::filesystem::path& path : relative) {
    std::filesystem::path name = uncompressed_name(path);
    std::string extension = name.extension();
    // The datasets library writes state.json and cache-*.arrow.
    bool accompanies_tables = name == "state.json" || name == "requirements.txt" ||
                              is_listed(kScriptExtensions, extension) ||
                              (extension == ".arrow" && name.string().starts_with("cache-"));
    found.push_back(is_listed(kMetadata, name.string()) || !media_kind(path).empty() ||
                    is_dataset_document(path) || (has_tables && accompanies_tables) ||
                    is_reserved(path, are_documents) ||
                    (!are_documents && is_listed(kNamesThatDatasetsIgnores, name.string())));
  }
  return found;
}

bool is_record_format(std::string_view extension) {
  return text::is_one_of(extension, {".parquet", ".arrow", ".jsonl", ".csv", ".tsv", ".tar", ".wet"});
}

std::string data_extension(const std::filesystem::path& name) {
  std::string extension = std::filesystem::path(uncompressed_name(name)).extension();
  if (text::is_one_of(extension, {".ndjson", ".jl", ".jsonlines"})) return ".jsonl";
  if (extension == ".tgz") return ".tar";
  return is_record_format(extension) || extension == ".json" || extension == ".txt" ? extension : "";
}

bool is_script_or_log(const std::filesystem::path& name) {
  std::string extension = std::filesystem::path(uncompressed_name(name)).extension();
  return extension == ".log" || is_listed(kScriptExtensions, extension);
}

bool has_word(const std::filesystem::path& relative, std::string_view word) {
  return std::ranges::count(words_in(text::lowercase(relative.string())), text::lowercase(word)) > 0;
}

std::string split_of_keyword(std::string_view word) {
  std::string lowercase = text::lowercase(word);
  if (text::is_one_of(lowercase, {"train", "training"})) return "train";
  if (text::is_one_of(lowercase, {"validation", "valid", "dev", "val"})) return "validation";
  return text::is_one_of(lowercase, {"test", "testing", "eval", "evaluation"}) ? "test" : "";
}

// The first convention that any file follows applies to all files.
std::vector<std::set<std::string>> splits_by_name(const RelativePaths& relative) {
  std::vector<std::set<std::string>> splits(relative.size());
  for (auto convention :
       {splits_of_pushed_shard, splits_of_saved_shard, splits_of_directory, splits_of_file_name}) {
    std::ranges::transform(relative, splits.begin(), convention);
    if (std::ranges::any_of(splits, [](const auto& names) { return !names.empty(); })) break;
  }
  return splits;
}

bool matches_path(const std::filesystem::path& pattern, const std::filesystem::path& relative) {
  const std::vector<std::string> names = components_of(relative);
  std::vector<bool> is_reached(names.size() + 1);  // Whether the pattern so far can match this many names.
  is_reached[0] = true;
  for (const std::string& part : components_of(pattern)) {
    std::vector<bool> next = part == "**" ? is_reached : std::vector<bool>(names.size() + 1);
    for (std::size_t i = 0; i < names.size(); ++i) {
      if (part == "**" ? next[i] && names[i][0] != '.'
                       : is_reached[i] &&
                             (part == names[i] || ::fnmatch(part.c_str(), names[i].c_str(), FNM_PERIOD) == 0))
        next[i + 1] = true;
    }
    is_reached = std::move(next);
  }
  return is_reached.back();
}

bool selects_path(const std::filesystem::path& pattern, const std::filesystem::path& relative) {
  return matches_path(pattern / "**", relative);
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
