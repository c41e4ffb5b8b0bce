#include "actors/data/read/files.h"

#include <fmt/core.h>
#include <glob.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <set>

#include "troupe/errors.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

File described(const std::string& path) {
  struct stat found {};
  if (::stat(path.c_str(), &found) != 0) throw_failure(system_error(errno, "cannot read " + path));
  if (!S_ISREG(found.st_mode))
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("{} is a pipe or a device, which worker processes "
                                                       "cannot reread; write the data to a regular file",
                                                       path)));
  return {fs::absolute(path).string(), static_cast<std::uint64_t>(found.st_size),
          found.st_mtim.tv_sec * std::int64_t{1'000'000'000} + found.st_mtim.tv_nsec};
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

void add_folder(const std::string& path, std::vector<std::string>& to) {
  std::vector<std::string> found;
  add_below(path, {}, found);
  std::sort(found.begin(), found.end());
  to.insert(to.end(), found.begin(), found.end());
}

void add(const std::string& place, std::vector<std::string>& to) {
  if (fs::is_directory(place)) return add_folder(place, to);
  if (fs::exists(place)) return to.push_back(place);
  ::glob_t found{};
  int status = ::glob(place.c_str(), 0, nullptr, &found);
  std::unique_ptr<::glob_t, void (*)(::glob_t*)> owner(&found, ::globfree);
  for (std::size_t i = 0; status == 0 && i < found.gl_pathc; ++i) {
    std::string path = found.gl_pathv[i];
    fs::is_directory(path) ? add_folder(path, to) : to.push_back(path);
  }
}

}  // namespace

std::vector<File> files_of(const std::vector<std::string>& places, const std::string& written) {
  auto is_written = [&](const std::string& path) {
    std::error_code missing;
    return !written.empty() && fs::equivalent(path, written, missing);
  };
  std::vector<File> out;
  try {
    for (const std::string& place : places) {
      std::vector<std::string> found;
      if (is_written(place))
        throw_failure(Error(ErrorKind::invalid_argument,
                            fmt::format("bad_records_path() must not be an input file, got {}", place)));
      add(place, found);
      std::erase_if(found, is_written);
      if (found.empty())
        throw_failure(Error(ErrorKind::not_found, fmt::format("no input files found at {}", place)));
      for (const std::string& path : found) out.push_back(described(path));
    }
  } catch (const fs::filesystem_error& wrong) {
    throw_failure(Error(ErrorKind::not_found, wrong.what()));
  }
  if (out.empty()) throw_failure(Error(ErrorKind::not_found, "no input files: the list of paths is empty"));
  return out;
}

}  // namespace troupe::data
