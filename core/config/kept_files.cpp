#include "core/config/kept_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <ranges>

#include "core/config/home.h"
#include "core/os/process.h"

namespace troupe {

Result<std::string> kept_files_directory(const std::string& owner_directory) {
  if (!owner_directory.empty()) return owner_directory + "/kept";
  if (std::string given = environment_value(kKeptFilesVariable); !given.empty()) return given;
  auto parent = home();
  return parent ? Result<std::string>(*parent + "/kept") : parent.error();
}

Result<std::string> keep_files(const std::string& directory, const std::set<std::string>& files,
                               const std::string& name, const std::string& owner_directory) {
  namespace fs = std::filesystem;
  constexpr std::size_t kMaxNamed = 10;
  auto parent = kept_files_directory(owner_directory);
  if (!parent) return parent;
  std::error_code
      ignored;  // The next step reports a failure. Its directory is private, so this one may be shared.
  fs::create_directories(*parent, ignored);
  std::string kept = fmt::format("{}/{}-XXXXXX", *parent, name);
  if (::mkdtemp(kept.data()) == nullptr)
    return system_error(errno, "cannot create a directory in " + *parent);
  for (const std::string& file : files) {
    const fs::path from = fs::path(directory) / file, to = fs::path(kept) / file;
    std::error_code error;
    fs::create_directories(to.parent_path(), error);
    // A file cannot be renamed to another file system, or out of a read-only directory.
    if (!error) fs::rename(from, to, error);
    if (error) fs::copy(from, to, fs::copy_options::copy_symlinks | fs::copy_options::recursive, error);
    if (error) return system_error(error.value(), fmt::format("cannot move {} to {}", from.native(), kept));
  }
  std::string more = files.size() > kMaxNamed ? fmt::format(" and {} more", files.size() - kMaxNamed) : "";
  return fmt::format(
      "the files that it has written are kept in {}: {}{}; `troupe files fetch {}` copies them", kept,
      fmt::join(files | std::views::take(kMaxNamed), ", "), more, fs::path(kept).filename().native());
}

}  // namespace troupe
