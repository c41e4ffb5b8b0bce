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
#include "troupe/errors.h"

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
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("{} is a pipe or a device, which worker processes "
                                                       "cannot reread; write the data to a regular file",
                                                       path)));
  return {fs::absolute(path).string(), static_cast<std::uint64_t>(found.st_size),
          nanoseconds_of(found.st_mtim), nanoseconds_of(found.st_ctim)};
}

// Links are followed, but not in a circle.
void add_below(const fs::path& folder, std::set<fs::path> above, std::vector<std::string>& to) {
  if (!above.insert(fs::canonical(folder)).second) return;
  for (const auto& one : fs::directory_iterator(folder)) {
    if (one.path().filename().string().front() == '.') continue;
    if (one.is_directory())
      add_below(one.path(), above, to);
    else if (one.is_regular_file() || !one.exists())  // a link to nothing is told of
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
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("the input must be a path, got the URL {}; download the data, or mount "
                                    "the bucket on all nodes",
                                    place)));
  std::set<std::string> matches;
  add_matches(place, matches);
  std::vector<std::string> found;
  std::set<std::string> seen;  // A pattern with ** can match both a directory and its files.
  for (const std::string& match : matches)
    for (const std::string& path : match.ends_with('/') ? files_below(match) : std::vector{match})
      if (seen.insert(path).second) found.push_back(path);
  return found;
}

// Returns the directory if the place means all its files, as "data", "data/*" and "data/**" do.
std::optional<fs::path> whole_directory(const std::string& place) {
  fs::path path = place;
  while (path.filename() == "*" || path.filename() == "**") path = path.parent_path();
  if (path.empty()) path = ".";
  return fs::is_directory(path) ? std::optional(path) : std::nullopt;
}

void select_records(const fs::path& directory, std::vector<std::string>& paths, Inputs& inputs) {
  std::vector<std::string> kept;
  std::vector<fs::path> names;
  for (const std::string& path : paths) {
    fs::path name = fs::path(path).lexically_relative(directory);
    if (is_companion_file(name)) {
      inputs.skipped.push_back(path);
    } else {
      kept.push_back(path);
      names.push_back(name);
    }
  }
  if (kept.empty() && !paths.empty())
    throw_failure(Error(ErrorKind::not_found,
                        fmt::format("no input files found at {}: it has only companion files, such as {}",
                                    directory.string(), paths.front())));
  if (auto splits = first_file_of_each_split(names); splits.size() > 1)
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("{} has several splits ({}); select a split with a pattern, or list each "
                                    "split to read them together",
                                    directory.string(), fmt::join(splits, ", "))));
  paths = std::move(kept);
}

void add_described(const std::string& place, const std::vector<std::string>& paths, std::vector<File>& to) {
  if (paths.empty())
    throw_failure(Error(ErrorKind::not_found, fmt::format("no input files found at {}", place)));
  for (const std::string& path : paths) to.push_back(described(path));
}

}  // namespace

Inputs find_inputs(const std::vector<std::string>& places, const std::string& output) {
  if (places.empty())
    throw_failure(Error(ErrorKind::not_found, "no input files: the list of paths is empty"));
  auto is_output = [&](const std::string& path) {
    std::error_code missing;
    return !output.empty() && fs::equivalent(path, output, missing);
  };
  Inputs inputs;
  try {
    for (const std::string& place : places) {
      if (is_output(place))
        throw_failure(Error(ErrorKind::invalid_argument,
                            fmt::format("bad_records_path() must not be an input file, got {}", place)));
      std::vector<std::string> paths = expand(place);
      std::erase_if(paths, is_output);
      if (auto directory = whole_directory(place)) select_records(*directory, paths, inputs);
      add_described(place, paths, inputs.files);
    }
  } catch (const fs::filesystem_error& error) {
    throw_failure(Error(ErrorKind::not_found, error.what()));
  }
  return inputs;
}

std::vector<File> find_files(const std::string& place) {
  std::vector<File> files;
  try {
    add_described(place, expand(place), files);
  } catch (const fs::filesystem_error& error) {
    throw_failure(Error(ErrorKind::not_found, error.what()));
  }
  return files;
}

}  // namespace troupe::data
