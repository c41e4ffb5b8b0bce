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

#include "actors/data/read/bytes.h"
#include "actors/data/read/dataset_layout.h"
#include "actors/data/read/formats.h"
#include "actors/data/read/hub_dataset.h"
#include "actors/data/read/record_json.h"
#include "actors/data/read/s3_inputs.h"
#include "actors/support/checked.h"
#include "core/text/strings.h"
#include "troupe/data.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

std::int64_t nanoseconds_of(const timespec& time) {
  return time.tv_sec * std::int64_t{1'000'000'000} + time.tv_nsec;
}

File described(const std::string& path) {
  struct stat found{};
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
    throw_invalid(
        "the input must be a path, an s3:// URL or a dataset on the Hub, got the URL {}; download the data "
        "first",
        place);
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

RelativePaths names_below(const fs::path& directory, const std::vector<File>& files) {
  fs::path base = is_s3_url(directory.string()) ? directory : fs::absolute(directory);
  RelativePaths names;
  for (const File& file : files) names.push_back(fs::path(file.path).lexically_relative(base));
  return names;
}

DatasetListing listing_of(const fs::path& directory, const std::vector<File>& files) {
  DatasetListing listing{directory, names_below(directory, files)};
  for (std::size_t i = 0; i < files.size(); ++i) {
    listing.sizes.push_back(files[i].size);
    if (listing.names[i] == kCardFile)
      listing.configs = parse_dataset_card(open_stored(files[i])->read_up_to(kMaxCardBytes), files[i].path);
  }
  return listing;
}

void add_field(File& file, const std::string& name, const std::string& value) {
  Record fields = file.partition.empty() ? Record::object() : parse_json(file.partition);
  fields[name] = value;
  file.partition = text::dump_json(fields);
}

// As in the datasets library, the directory of a media file is its label, unless it names a split.
void add_label(File& file, const fs::path& name) {
  std::string label = name.parent_path().filename();
  if (!media_kind(name).empty() && !label.empty() && split_of_keyword(label).empty() &&
      label.find('=') == label.npos)
    add_field(file, "label", label);
}

void add_with_partitions(std::vector<File> files, const RelativePaths& names,
                         const detail::Settings& settings, Inputs& inputs) {
  std::vector<std::string> partitions = settings.has_partitions ? partitions_of(names, !settings.is_plain)
                                                                : std::vector<std::string>(names.size());
  auto has_partition = [&](std::string_view value) {
    return std::ranges::any_of(partitions,
                               [&](const std::string& json) { return json.find(value) != json.npos; });
  };
  if (settings.is_plain && has_partition(":\"train\"") &&
      (has_partition(":\"test\"") || has_partition(":\"validation\"")))
    inputs.warnings.emplace_back(
        "data: warning: partitions such as KEY=train and KEY=test are read together; filter by that field");
  for (std::size_t i = 0; i < files.size(); ++i) {
    files[i].partition = std::move(partitions[i]);
    if (settings.is_plain) add_label(files[i], names[i]);
    if (!settings.path_field.empty()) add_field(files[i], settings.path_field, files[i].path);
    inputs.files.push_back(std::move(files[i]));
  }
}

// troupe.data reads all files with its extensions, unless it asks for a split.
DatasetSelection select_files(const DatasetListing& listing, const detail::Settings& settings) {
  if (settings.is_plain || !settings.split.empty() || !settings.config.empty())
    return select_split(listing, settings);
  DatasetSelection selection;
  for (std::size_t i = 0; i < listing.names.size(); ++i) {
    const fs::path& name = listing.names[i];
    if (name.filename() == kIncompleteFile)
      throw_invalid("{} is incomplete: the run that writes {} has not finished", listing.path, name.string());
    auto has_extension = [&](const std::string& extension) {
      return uncompressed_name(name).ends_with(extension) ||
             text::lowercase(name.string()).ends_with(extension);
    };
    // The name of a photo can start with an underscore.
    if (name.filename() == "_SUCCESS" || is_reserved(name, settings.format == Format::media)) continue;
    bool is_read = settings.extensions.empty() || std::ranges::any_of(settings.extensions, has_extension);
    (is_read ? selection.files : selection.skipped).push_back(i);
  }
  const bool is_empty_output = listing.names.size() == 1 && listing.names[0] == "_SUCCESS";
  if (selection.files.empty() && !is_empty_output)
    throw_failure(Error(ErrorKind::not_found,
                        fmt::format("no input files found at {}: none has one of the file_extensions {}",
                                    listing.path, fmt::join(settings.extensions, ", "))));
  return selection;
}

// `fetch` returns the files of a selection, given their indices and names.
template <class Fetch>
void add_dataset(const DatasetListing& listing, const detail::Settings& settings, Fetch fetch,
                 Inputs& inputs) {
  DatasetSelection selection = select_files(listing, settings);
  for (std::size_t i : selection.skipped) inputs.skipped.push_back(fs::path(listing.path) / listing.names[i]);
  inputs.warnings.insert(inputs.warnings.end(), selection.warnings.begin(), selection.warnings.end());
  RelativePaths names;
  for (std::size_t i : selection.files) names.push_back(listing.names[i]);
  add_with_partitions(fetch(selection.files, names), names, settings, inputs);
}

void add_matches_of_pattern(const std::string& place, std::vector<File> files,
                            const detail::Settings& settings, Inputs& inputs) {
  for (auto [option, is_set] :
       {std::pair("split", !settings.split.empty()), {"config", !settings.config.empty()}})
    if (is_set) throw_invalid("the option {} requires a directory as the input, got {}", option, place);
  const fs::path directory = fixed_directory_of(place);
  std::erase_if(files, [&](const File& file) {
    return std::ranges::any_of(settings.ignored, [&](const std::string& pattern) {
      return selects_path(pattern, names_below(directory, {file})[0]);
    });
  });
  if (files.empty()) throw_invalid("the option ignore leaves no file of {}", place);
  RelativePaths names = names_below(directory, files);
  std::set<std::string> splits;
  for (std::set<std::string>& some : splits_by_name(names)) splits.merge(some);
  if (settings.is_plain && splits.size() > 1 && files.size() > 1)
    inputs.warnings.push_back(fmt::format("data: {} matches several splits ({}), which are read together",
                                          place, fmt::join(splits, ", ")));
  add_with_partitions(std::move(files), names, settings, inputs);
}

void add_inputs(const std::string& place, const detail::Settings& settings, Inputs& inputs) {
  if (std::optional<HubDataset> hub = HubDataset::find(place)) {
    auto download = [&](const std::vector<std::size_t>&, const RelativePaths& names) {
      fmt::print(stderr, "data: fetching {} of {} from the Hugging Face Hub or its cache\n",
                 text::count_of(names.size(), "file", "files"), hub->listing().path);
      std::vector<File> files;
      for (const std::string& path : hub->download(names)) files.push_back(described(path));
      return files;
    };
    if (!hub->warning().empty()) inputs.warnings.push_back(hub->warning());
    return add_dataset(hub->listing(), settings, download, inputs);
  }
  std::vector<File> files = expand_to_files(place, settings.aside);
  std::optional<fs::path> directory = whole_directory(place, files);
  if (!directory) return add_matches_of_pattern(place, std::move(files), settings, inputs);
  auto pick = [&](const std::vector<std::size_t>& indices, const RelativePaths&) {
    std::vector<File> picked;
    picked.reserve(indices.size());
    for (std::size_t i : indices) picked.push_back(files[i]);
    return picked;
  };
  add_dataset(listing_of(*directory, files), settings, pick, inputs);
}

}  // namespace

Inputs find_inputs(const std::vector<std::string>& places, const detail::Settings& settings) {
  if (places.empty())
    throw_failure(Error(ErrorKind::not_found, "no input files: the list of paths is empty"));
  Inputs inputs;
  for (const std::string& place : places) add_inputs(place, settings, inputs);
  auto is_media = [](const File& file) { return !media_kind(file.path).empty(); };
  inputs.are_whole_files =
      settings.format == Format::media || (settings.has_fields && settings.format == Format::by_name &&
                                           std::ranges::all_of(inputs.files, is_media));
  if (inputs.are_whole_files && !settings.has_fields)
    throw_invalid("the format media has no texts; read such files with read_records()");
  return inputs;
}

std::vector<std::string> ReadOptions::splits_of(const std::string& place) const {
  detail::Settings settings = settings_;
  settings.has_fields = true;  // A directory of media files has splits too.
  if (std::optional<HubDataset> hub = HubDataset::find(place)) return split_names(hub->listing(), settings);
  std::vector<File> files = expand_to_files(place, settings_.aside);
  std::optional<fs::path> directory = whole_directory(place, files);
  return directory ? split_names(listing_of(*directory, files), settings) : std::vector<std::string>();
}

std::vector<File> find_files(const std::string& place) { return expand_to_files(place, {}); }

}  // namespace troupe::data
