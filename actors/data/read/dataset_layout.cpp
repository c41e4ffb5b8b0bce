#include "actors/data/read/dataset_layout.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "actors/data/read/formats.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

constexpr const char* kAllSplits = "all";

struct Candidate {
  std::size_t index = 0;
  fs::path name;
  std::string extension;  // Empty unless it names a format.
  std::set<std::string> splits;
};
using Candidates = std::vector<Candidate>;

bool is_in_config(const CardConfig& config, const fs::path& name) {
  if (config.files.empty()) return selects_path(config.directory, name);
  return std::ranges::any_of(config.files,
                             [&](const auto& files) { return matches_path(files.pattern, name); });
}

// The names in a corpus are titles, such as guides/training.md or test/main.py, so they give splits only if
// they divide it: each file has a split, or there are a train split and another. Words in the file names of
// a minority are no evidence of that.
bool is_divided_by_names(RelativePaths names) {
  std::vector<std::set<std::string>> splits = splits_by_name(names);
  auto named = std::ranges::count_if(splits, [](const auto& some) { return !some.empty(); });
  if (named == std::ssize(names)) return true;
  if (2 * named < std::ssize(names)) {
    for (fs::path& name : names) name.replace_filename("document");
    splits = splits_by_name(names);
  }
  auto has_train = [](const auto& some) { return some.contains("train"); };
  auto is_held_out = [&](const auto& some) { return !some.empty() && !has_train(some); };
  return std::ranges::any_of(splits, has_train) && std::ranges::any_of(splits, is_held_out);
}

class DirectoryLayout {
 public:
  DirectoryLayout(const DatasetListing& listing, const detail::Settings& settings)
      : listing_(listing), settings_(settings), are_documents_(settings.unit == Unit::document) {
    if (!listing.configs.empty() || !settings.config.empty())
      config_ = &select_config(listing.configs, settings.config, listing.path);
    find_candidates(find_companion_files(listing_.names, are_documents_));
    if (settings.has_fields && (settings.format == Format::media || has_only_media())) select_media();
    if (files_.empty())
      throw_failure(
          Error(ErrorKind::not_found,
                fmt::format("no input files found at {}: it has only companion or ignored files, such as {}",
                            listing_.path, listing_.names.back().string())));
    choose_format();
    assign_splits();
    remove_other_formats();
    check_splits();
  }

  std::vector<std::string> splits() const {
    std::vector<std::string> names;
    for (const Candidate& file : files_)
      for (const std::string& split : file.splits)
        if (std::ranges::count(names, split) == 0) names.push_back(split);
    return names;
  }

  DatasetSelection select() && {
    std::vector<std::string> names = splits();
    std::string split = settings_.split;
    if (split.empty() && names.size() > 1)
      throw_invalid(fmt::format(
          "{} has several splits ({}); set the option split to one of them, or to all to read them together",
          listing_.path, fmt::join(names, ", ")));
    if (!split.empty() && !reads_all() && !(names.empty() && split == "train")) {
      // Another word for a split, such as dev, selects the files that are named so.
      bool is_other_word = std::ranges::count(names, split) == 0;
      std::erase_if(files_, [&](const Candidate& file) {
        return is_other_word ? !file.splits.contains(split_of_keyword(split)) || !has_word(file.name, split)
                             : !file.splits.contains(split);
      });
      if (files_.empty())
        throw_failure(Error(ErrorKind::not_found,
                            fmt::format("{} has no split named \"{}\" (found: {}{})", listing_.path, split,
                                        fmt::join(names, ", "), names.empty() ? "none" : "")));
    }
    check_versions();
    for (const Candidate& file : files_) result_.files.push_back(file.index);
    std::ranges::sort(result_.skipped);
    if (config_ != nullptr && !config_->other_keys.empty())
      result_.warnings.push_back(
          fmt::format("data: warning: the dataset card of {} sets {}, which is not applied", listing_.path,
                      fmt::join(config_->other_keys, ", ")));
    return std::move(result_);
  }

 private:
  template <class Predicate>
  void refuse_any(Predicate is_wrong, std::string_view problem, std::string_view advice) const {
    constexpr std::size_t kMaxShown = 5;
    std::vector<std::string> names;
    for (const Candidate& file : files_)
      if (is_wrong(file)) names.push_back(file.name);
    if (names.empty()) return;
    std::string more = names.size() > kMaxShown ? fmt::format(" and {} more", names.size() - kMaxShown) : "";
    names.resize(std::min(names.size(), kMaxShown));
    throw_invalid(fmt::format("{} has {}: {}{}; move them, list them in the read option ignore, or {}",
                              listing_.path, problem, fmt::join(names, ", "), more, advice));
  }

  bool declares_files() const { return config_ != nullptr && !config_->files.empty(); }
  bool is_named_by_card(const fs::path& name) const {
    return declares_files() &&
           std::ranges::count(config_->files, name.string(), &CardConfig::Files::pattern) > 0;
  }
  bool reads_all() const {
    return settings_.split == kAllSplits && std::ranges::count(splits(), kAllSplits) == 0;
  }
  bool has_splits() const {
    return std::ranges::any_of(files_, [](const Candidate& file) { return !file.splits.empty(); });
  }

  bool has_only_media() const {
    auto is_media = [&](std::size_t index) { return !media_kind(listing_.names[index]).empty(); };
    // A logo beside documentation or source code makes no dataset of images.
    auto media = static_cast<std::size_t>(std::ranges::count_if(result_.skipped, is_media));
    return settings_.format == Format::by_name && !are_documents_ && media > files_.size() &&
           std::ranges::all_of(files_, [](const Candidate& file) { return is_script_or_log(file.name); });
  }

  // Each file of the most frequent kind is a record, and is named as freely as a document.
  void select_media() {
    std::map<std::string, std::size_t> counts;
    for (const fs::path& name : listing_.names) counts[media_kind(name)] += media_kind(name).empty() ? 0 : 1;
    const std::string kind =
        std::ranges::max_element(counts, {}, [](auto& count) { return count.second; })->first;
    std::vector<bool> is_companion;
    for (const fs::path& name : listing_.names)
      is_companion.push_back(kind.empty() || media_kind(name) != kind || is_reserved(name, true));
    are_documents_ = true;
    files_.clear();
    result_.skipped.clear();
    find_candidates(is_companion);
  }

  void find_candidates(const std::vector<bool>& is_companion) {
    for (std::size_t i = 0; i < listing_.names.size(); ++i) {
      const fs::path& name = listing_.names[i];
      if (std::ranges::any_of(settings_.ignored,
                              [&](const auto& pattern) { return selects_path(pattern, name); }))
        continue;
      if (name.filename() == kIncompleteFile)
        throw_invalid("{} is incomplete: the run that writes {} has not finished", listing_.path,
                      name.string());
      if (std::ranges::count(name, "_delta_log") > 0)
        throw_invalid(
            "{} is a Delta table, whose directory also has deleted and old rows; export it as Parquet",
            listing_.path);
      auto has_file = [&](const CardConfig& config) { return is_in_config(config, name); };
      if (is_companion[i] && !is_named_by_card(name))
        result_.skipped.push_back(i);
      else if (config_ == nullptr || has_file(*config_) || std::ranges::none_of(listing_.configs, has_file))
        files_.push_back({i, name, are_documents_ ? "" : data_extension(name)});
    }
  }

  // Leaves the format empty for a corpus, in which each file without another format is a document.
  void choose_format() {
    std::map<std::string, std::size_t> counts;
    RelativePaths texts;
    for (const Candidate& file : files_) {
      if (config_ != nullptr && !is_in_config(*config_, file.name)) continue;
      ++counts[file.extension];
      if (file.extension == ".txt") texts.push_back(file.name);
    }
    std::size_t max = 0;
    for (const auto& [extension, count] : counts)
      if (is_record_format(extension) && count >= max) std::tie(format_, max) = std::tie(extension, count);
    if (!format_.empty()) return;
    if (counts[".json"] > 0 && counts[".json"] >= counts[""] + texts.size())
      format_ = ".json";
    else if (!texts.empty() && (texts.size() >= counts[""] || is_divided_by_names(texts)))
      format_ = ".txt";
    for (Candidate& file : files_)
      if (format_.empty() && file.extension == ".txt") file.extension.clear();
  }

  bool is_text() const { return format_.empty() || format_ == ".txt"; }

  void assign_splits() {
    if (declares_files()) return assign_declared_splits();
    std::vector<Candidate*> named;
    RelativePaths names;
    for (Candidate& file : files_) {
      if (!is_text() && file.extension.empty()) continue;
      if (config_ != nullptr && !is_in_config(*config_, file.name)) continue;
      named.push_back(&file);
      names.push_back(config_ == nullptr || config_->directory.empty()
                          ? file.name
                          : file.name.lexically_relative(fs::path(config_->directory).lexically_normal()));
    }
    std::vector<std::set<std::string>> splits = splits_by_name(names);
    auto is_empty = [](const auto& some) { return some.empty(); };
    if (format_.empty() && !std::ranges::all_of(splits, is_empty) && !is_divided_by_names(names)) {
      splits.assign(splits.size(), {});
      result_.warnings.push_back(
          fmt::format("data: warning: all files of {} are read together; words such as train and test in "
                      "the names of a few documents do not make splits",
                      listing_.path));
    }
    if (config_ != nullptr && std::ranges::all_of(splits, is_empty)) splits.assign(splits.size(), {"train"});
    for (std::size_t i = 0; i < named.size(); ++i) named[i]->splits = std::move(splits[i]);
  }

  void assign_declared_splits() {
    for (const auto& [split, pattern] : config_->files) {
      bool is_found = false;
      for (Candidate& file : files_) {
        if (!matches_path(pattern, file.name)) continue;
        file.splits.insert(split);
        is_found = true;
      }
      if (!is_found && (settings_.split.empty() || settings_.split == split))
        throw_failure(
            Error(ErrorKind::not_found,
                  fmt::format("the dataset card of {} declares {} for the split {}, but no file matches",
                              listing_.path, pattern, split)));
    }
  }

  // As in datasets, a small file that may describe the dataset is skipped if the data outnumbers such files.
  void remove_other_formats() {
    constexpr std::uint64_t kMaxIncidentalBytes = 64 << 10;
    if (settings_.format == Format::text) return;
    const bool is_divided = has_splits();
    std::map<std::pair<std::set<std::string>, std::string>, std::size_t> counts;
    auto kind_of = [&](const Candidate& file) {
      return file.extension.empty() && !format_.empty() ? file.name.extension().string() : file.extension;
    };
    for (const Candidate& file : files_) ++counts[{file.splits, kind_of(file)}];
    auto is_incidental = [&](const Candidate& file) {
      if (file.extension == format_ || is_record_format(file.extension) || is_named_by_card(file.name))
        return false;
      bool is_outside = is_divided && file.splits.empty();
      std::size_t own = counts[{file.splits, kind_of(file)}], data = counts[{file.splits, format_}];
      if (file.name.extension() == ".log") return true;
      if (file.extension.empty())
        return is_script_or_log(file.name) && (is_outside || (!is_text() && own <= data + 1));
      if (listing_.sizes[file.index] > kMaxIncidentalBytes) return false;
      bool wins_ties =
          file.extension == ".json" ? !text::is_one_of(format_, {".parquet", ".arrow"}) : format_ == ".tsv";
      return is_outside || (!(file.extension == ".json" && format_ == ".jsonl") &&
                            (own < data || (own == data && !wins_ties)));
    };
    for (const Candidate& file : files_)
      if (is_incidental(file)) result_.skipped.push_back(file.index);
    std::ranges::sort(result_.skipped);
    std::erase_if(files_, [&](const Candidate& file) {
      return std::ranges::binary_search(result_.skipped, file.index);
    });
    refuse_any(
        [&](const Candidate& file) {
          return file.extension != format_ && !(is_text() && file.extension.empty());
        },
        fmt::format("{} files, and files of another format", format_.empty() ? "text" : format_),
        "select the files to read with a pattern or a list");
  }

  void check_splits() const {
    if (!has_splits() || reads_all()) return;
    constexpr const char* kAdvice = "set the option split to all to read all files together";
    refuse_any(
        [](const Candidate& file) { return file.splits.empty(); },
        fmt::format("the splits {}, and data files that belong to no split", fmt::join(splits(), ", ")),
        kAdvice);
    if (declares_files() && !settings_.split.empty()) return;
    refuse_any([](const Candidate& file) { return file.splits.size() > 1; },
               "files that belong to several splits",
               declares_files() ? "select one with the option split" : kAdvice);
  }

  void check_versions() const {
    RelativePaths names;
    std::set<fs::path> uncompressed;
    for (const Candidate& file : files_) names.push_back(file.name);
    auto is_copy = [&](const Candidate& file) {
      std::string name = file.name.filename();
      return !uncompressed.insert(file.name.parent_path() / name.substr(0, uncompressed_name(name).size()))
                  .second;
    };
    refuse_any(is_copy, "compressed copies of its files", "select the files to read with a pattern");
    if (auto directories = configurations_of(names);
        config_ == nullptr && directories.size() > 1 && !reads_all())
      throw_invalid(
          fmt::format("{} has several configurations ({}); select the directory of one, or list each "
                      "directory to read them together",
                      listing_.path, fmt::join(directories, ", ")));
    if (RelativePaths shards = conflicting_shards(names); !shards.empty())
      throw_invalid(
          "{} has shards of two versions of the dataset, {} and {}; delete the old shards, "
          "or select the current ones with a pattern",
          listing_.path, shards[0].string(), shards[1].string());
  }

  const DatasetListing& listing_;
  const detail::Settings& settings_;
  bool are_documents_;
  const CardConfig* config_ = nullptr;
  std::string format_;  // The extension of the data files.
  Candidates files_;
  DatasetSelection result_;
};

}  // namespace

std::vector<std::string> split_names(const DatasetListing& listing, const detail::Settings& settings) {
  return DirectoryLayout(listing, settings).splits();
}

DatasetSelection select_split(const DatasetListing& listing, const detail::Settings& settings) {
  return DirectoryLayout(listing, settings).select();
}

}  // namespace troupe::data
