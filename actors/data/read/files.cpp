#include "actors/data/read/files.h"

#include <fmt/format.h>
#include <glob.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>

#include "actors/data/read/dataset_names.h"
#include "actors/data/read/s3_inputs.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

std::int64_t nanoseconds_of(const timespec& time) {
  return time.tv_sec * std::int64_t{1'000'000'000} + time.tv_nsec;
}

File described(const std::string& path) {
  struct stat found {};
  if (::stat(path.c_str(), &found) != 0) throw_failure(system_error(errno, "cannot read " + path));
  if (!S_ISREG(found.st_mode))
    throw_invalid(
        "{} is a pipe or a device, which worker processes "
        "cannot reread; write the data to a regular file",
        path);
  return {fs::absolute(path).string(), static_cast<std::uint64_t>(found.st_size),
          nanoseconds_of(found.st_mtim), nanoseconds_of(found.st_ctim)};
}

// Follows symbolic links, but not cycles.
void add_below(const fs::path& directory, std::set<fs::path> above, std::vector<std::string>& to) {
  if (!above.insert(fs::canonical(directory)).second) return;
  for (const auto& one : fs::directory_iterator(directory)) {
    if (one.path().filename().string().front() == '.') continue;
    if (one.is_directory())
      add_below(one.path(), above, to);
    else if (one.is_regular_file() || !one.exists())  // A dangling link is reported later.
      to.push_back(one.path().string());
  }
}

std::vector<std::string> files_below(const std::string& directory) {
  std::vector<std::string> found;
  add_below(directory, {}, found);
  std::sort(found.begin(), found.end());
  return found;
}

// Returns the matches in order. Directories end with a slash.
std::vector<std::string> glob_matches(const std::string& pattern) {
  ::glob_t found{};
  auto stops = [](const char*, int error) { return error == ENOENT || error == ENOTDIR ? 0 : 1; };
  int status = ::glob(pattern.c_str(), GLOB_MARK, stops, &found);
  std::unique_ptr<::glob_t, void (*)(::glob_t*)> owner(&found, ::globfree);
  if (status == GLOB_NOMATCH) return {};
  if (status != 0) throw_failure(system_error(errno, "cannot list a directory that matches " + pattern));
  return {found.gl_pathv, found.gl_pathv + found.gl_pathc};
}

std::string glob_escaped(const std::string& path) {
  std::string out;
  for (char one : path) {
    if (std::string_view("\\*?[").find(one) != std::string_view::npos) out += '\\';
    out += one;
  }
  return out;
}

void add_matches(const std::string& pattern, std::set<std::string>& to);

// Matches the pattern in a directory and all its subdirectories. The directory is empty or ends with a slash.
void add_matches_below(const std::string& directory, const std::string& pattern, std::set<fs::path> above,
                       std::set<std::string>& to) {
  if (!above.insert(fs::canonical(directory + ".")).second) return;
  add_matches(glob_escaped(directory) + pattern, to);
  for (const std::string& child : glob_matches(glob_escaped(directory) + "*/"))
    if (child.ends_with('/')) add_matches_below(child, pattern, above, to);
}

// As in Python's glob module, the component ** matches any number of directories.
void add_matches(const std::string& pattern, std::set<std::string>& to) {
  std::size_t stars = ("/" + pattern + "/").find("/**/");
  if (stars == std::string::npos) {
    for (const std::string& path : glob_matches(pattern)) to.insert(path);
    return;
  }
  std::string rest = stars + 3 < pattern.size() ? pattern.substr(stars + 3) : "*";
  if (stars == 0) return add_matches_below("", rest, {}, to);
  for (const std::string& directory : glob_matches(pattern.substr(0, stars)))
    if (directory.ends_with('/')) add_matches_below(directory, rest, {}, to);
}

std::vector<std::string> expand(const std::string& place) {
  if (fs::is_directory(place)) return files_below(place);
  if (fs::exists(place)) return {place};
  if (place.find("://") != std::string::npos)
    throw_invalid("the input must be a path or an s3:// URL, got the URL {}; download the data first", place);
  std::set<std::string> matches;
  add_matches(place, matches);
  std::vector<std::string> found;
  std::set<std::string> seen;  // A pattern with ** can match both a directory and its files.
  for (const std::string& match : matches)
    for (const std::string& path : match.ends_with('/') ? files_below(match) : std::vector{match})
      if (seen.insert(path).second) found.push_back(path);
  return found;
}

std::vector<File> expand_to_files(const std::string& place, const std::string& output) {
  std::vector<File> files;
  if (is_s3_url(place)) files = find_s3_objects(place);
  try {
    for (const std::string& path : is_s3_url(place) ? std::vector<std::string>() : expand(place)) {
      std::error_code missing;
      if (output.empty() || !fs::equivalent(path, output, missing))
        files.push_back(described(path));
      else if (path == place)
        throw_invalid("bad_records_path() must not be an input file, got {}", place);
    }
  } catch (const fs::filesystem_error& error) {
    throw_failure(Error(ErrorKind::not_found, error.what()));
  }
  if (files.empty())
    throw_failure(Error(ErrorKind::not_found, fmt::format("no input files found at {}", place)));
  return files;
}

// Returns the directory if the path selects all its files, as "data", "data/*" and "data/**" do.
std::optional<fs::path> whole_directory(const std::string& place, const std::vector<File>& files) {
  fs::path path = place;
  while (path.filename() == "*" || path.filename() == "**") path = path.parent_path();
  if (path.empty()) path = ".";
  bool is_directory =
      is_s3_url(place) ? files.front().path.starts_with((path / "").string()) : fs::is_directory(path);
  return is_directory ? std::optional(path) : std::nullopt;
}

// Returns the directory that precedes the first wildcard of a pattern.
fs::path fixed_directory_of(const std::string& pattern) {
  fs::path directory = fs::path(pattern.substr(0, pattern.find_first_of("*?["))).parent_path();
  return directory.empty() ? "." : directory;
}

// The files of one dataset directory.
class DatasetDirectory {
 public:
  DatasetDirectory(const fs::path& directory, std::vector<File> files)
      : path_(directory), files_(std::move(files)) {
    fs::path base = is_s3_url(path_) ? directory : fs::absolute(directory);
    for (const File& file : files_) names_.push_back(fs::path(file.path).lexically_relative(base));
  }

  void remove_companions(std::vector<std::string>& skipped) {
    std::vector<bool> is_companion = find_companion_files(names_);
    for (std::size_t i = 0; i < names_.size(); ++i)
      if (is_companion[i]) skipped.push_back(fs::path(path_) / names_[i]);
    keep([&](std::size_t i) { return !is_companion[i]; });
    if (files_.empty())
      throw_failure(Error(ErrorKind::not_found,
                          fmt::format("no input files found at {}: it has only companion files, such as {}",
                                      path_, skipped.back())));
  }

  std::vector<std::string> splits() const {
    std::vector<std::string> found;
    for (const fs::path& name : first_file_of_each_split(names_)) found.push_back(split_of(name));
    return found;
  }

  std::vector<File> select(const std::string& split, std::vector<std::string>& skipped) && {
    if (!split.empty()) {
      std::set<std::string> found;
      for (const fs::path& name : names_) found.insert(split_of(name));
      found.erase("");
      for (const fs::path& name : names_)
        if (split_of(name).empty()) skipped.push_back(fs::path(path_) / name);
      if (!found.contains(split))
        throw_failure(Error(ErrorKind::not_found,
                            fmt::format("{} has no split named \"{}\" (found: {}{})", path_, split,
                                        fmt::join(found, ", "), found.empty() ? "none" : "")));
      keep([&](std::size_t i) { return split_of(names_[i]) == split; });
    } else if (RelativePaths first = first_file_of_each_split(names_); first.size() > 1) {
      throw_invalid(
          fmt::format("{} has several splits ({}); set the option split, or list each split to read "
                      "them together",
                      path_, fmt::join(std::vector<std::string>(first.begin(), first.end()), ", ")));
    }
    if (auto configurations = configurations_of(names_); configurations.size() > 1)
      throw_invalid(
          fmt::format("{} has several configurations ({}); select the directory of one, or list each "
                      "directory to read them together",
                      path_, fmt::join(configurations, ", ")));
    if (RelativePaths shards = conflicting_shards(names_); !shards.empty())
      throw_invalid(
          "{} has shards of two versions of the dataset, {} and {}; delete the old shards, "
          "or select the current ones with a pattern",
          path_, shards[0].string(), shards[1].string());
    return std::move(*this).with_partitions();
  }

  std::vector<File> with_partitions() && {
    std::vector<std::string> partitions = partitions_of(names_);
    for (std::size_t i = 0; i < files_.size(); ++i) files_[i].partition = std::move(partitions[i]);
    return std::move(files_);
  }

 private:
  template <class Predicate>
  void keep(Predicate is_kept) {
    std::vector<File> files;
    RelativePaths names;
    for (std::size_t i = 0; i < files_.size(); ++i) {
      if (!is_kept(i)) continue;
      files.push_back(files_[i]);
      names.push_back(names_[i]);
    }
    files_ = std::move(files);
    names_ = std::move(names);
  }

  std::string path_;
  std::vector<File> files_;
  RelativePaths names_;
};

}  // namespace

Inputs find_inputs(const std::vector<std::string>& places, const detail::Settings& settings) {
  if (places.empty())
    throw_failure(Error(ErrorKind::not_found, "no input files: the list of paths is empty"));
  Inputs inputs;
  for (const std::string& place : places) {
    std::vector<File> files = expand_to_files(place, settings.aside);
    if (auto directory = whole_directory(place, files)) {
      DatasetDirectory dataset(*directory, std::move(files));
      dataset.remove_companions(inputs.skipped);
      files = std::move(dataset).select(settings.split, inputs.skipped);
    } else if (!settings.split.empty()) {
      throw_invalid("the option split requires a directory as the input, got {}", place);
    } else {
      DatasetDirectory matches(fixed_directory_of(place), std::move(files));
      if (std::vector<std::string> splits = matches.splits(); splits.size() > 1)
        inputs.warnings.push_back(fmt::format("data: {} matches several splits ({}), which are read together",
                                              place, fmt::join(splits, ", ")));
      files = std::move(matches).with_partitions();
    }
    inputs.files.insert(inputs.files.end(), files.begin(), files.end());
  }
  return inputs;
}

std::vector<std::string> find_splits(const std::string& place) {
  std::vector<File> files = find_files(place);
  std::optional<fs::path> directory = whole_directory(place, files);
  if (!directory) return {};
  DatasetDirectory dataset(*directory, std::move(files));
  std::vector<std::string> companions;
  dataset.remove_companions(companions);
  return dataset.splits();
}

std::vector<File> find_files(const std::string& place) { return expand_to_files(place, {}); }

}  // namespace troupe::data
