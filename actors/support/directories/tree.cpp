#include "actors/support/directories/tree.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <sstream>

#include "actors/support/checked.h"
#include "actors/support/directories/temporary.h"
#include "core/blobs/directory_listing.h"
#include "core/os/capture.h"
#include "core/os/process.h"
#include "troupe/http.h"

namespace troupe::directories {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

std::string to_word(const std::string& path) {
  std::string out;
  for (std::size_t begin = 0; begin <= path.size();) {
    std::size_t end = std::min(path.find('/', begin), path.size());
    out += encode_url(std::string_view(path).substr(begin, end - begin));
    if (end < path.size()) out += '/';
    begin = end + 1;
  }
  return out;
}

// Runs `git` in the directory. Returns its output, or nothing if it fails or is not installed.
std::optional<std::string> run_git(const std::string& directory, const std::vector<std::string>& arguments) {
  std::vector<std::string> command = {"git", "-C", directory};
  command.insert(command.end(), arguments.begin(), arguments.end());
  if (!find_program("git")) return std::nullopt;
  CapturedOutput git =
      checked(capture_command(command, {.environment = overlay_environment({}, {}), .limit = 10min}));
  return git.wait_status == 0 ? std::optional(git.output) : std::nullopt;
}

// Runs `git` as if the directory were an empty repository.
std::optional<std::string> run_git_untracked(const std::string& directory,
                                             std::vector<std::string> arguments) {
  TemporaryDirectory repository;
  if (!run_git(repository.path(), {"init", "-q", "--bare"})) return std::nullopt;
  arguments.insert(arguments.begin(), {"--git-dir=" + repository.path(), "--work-tree=."});
  return run_git(directory, arguments);
}

std::set<std::string> listed_paths(const std::string& output) {
  std::set<std::string> out;
  std::istringstream in(output);
  for (std::string one; std::getline(in, one, '\0');) {
    if (!one.empty() && one.back() == '/') one.pop_back();
    out.insert(one);
  }
  return out;
}

// Returns the paths that a .gitignore excludes, even if the directory is not a repository.
std::set<std::string> ignored_in(const std::string& directory) {
  const std::vector<std::string> query = {"ls-files", "-o", "-i", "--exclude-standard", "--directory", "-z"};
  auto output = run_git(directory, query);
  if (!output) output = run_git_untracked(directory, query);
  return listed_paths(output.value_or(""));
}

std::vector<std::string> files_of(const std::string& directory, const std::set<std::string>& left_out) {
  std::vector<std::string> out;
  for (fs::recursive_directory_iterator at(directory), end; at != end; ++at) {
    std::string path = at->path().lexically_relative(directory).generic_string();
    if (at->path().filename() == ".git" || left_out.count(path) > 0) {
      if (at->is_directory() && !at->is_symlink()) at.disable_recursion_pending();
      continue;
    }
    if (at->is_symlink() || at->is_regular_file() || at->is_directory()) out.push_back(path);
    if (out.size() > kMaxFiles)
      throw_invalid(
          fmt::format("{} has more than {} files; use a smaller directory or exclude files in .gitignore",
                      directory, kMaxFiles));
  }
  return out;
}

Tree pack_files(Blobs& blobs, const std::string& directory, const std::vector<std::string>& files,
                std::uint64_t max_bytes) {
  Tree out;
  std::string list = std::string(kDirectoryListingFormat) + "\n";
  for (const std::string& path : files) {
    fs::path file = fs::path(directory) / path;
    if (fs::is_symlink(file)) {
      fs::path target = fs::read_symlink(file);
      if (target.string().starts_with(directory + "/"))
        target = target.lexically_relative(file.parent_path());
      fs::path from_top = (fs::path(path).parent_path() / target).lexically_normal();
      if (from_top.is_absolute() || *from_top.begin() == "..") out.outside_links.push_back(path);
      list += "l " + to_word(target.string()) + " " + to_word(path) + "\n";
      continue;
    }
    if (fs::is_directory(file)) {
      list += "d - " + to_word(path) + "\n";
      continue;
    }
    out.bytes += fs::file_size(file);
    if (out.bytes > max_bytes)
      throw_invalid(fmt::format(
          "{} is larger than 2GiB; use a smaller directory or exclude files in .gitignore", directory));
    bool runs = (fs::status(file).permissions() & fs::perms::owner_exec) != fs::perms::none;
    out.blobs.push_back(blobs.add_file(file.string()));
    list += std::string(runs ? "x " : "- ") + out.blobs.back() + " " + to_word(path) + "\n";
  }
  out.blob = blobs.add(list);
  out.blobs.insert(out.blobs.begin(), out.blob);
  return out;
}

}  // namespace

Tree pack(Blobs& blobs, const std::string& directory, const std::string& left_out) {
  std::set<std::string> ignored = ignored_in(directory);
  ignored.insert(left_out);
  return pack_files(blobs, directory, files_of(directory, ignored), kMaxBytes);
}

Tree pack_without(Blobs& blobs, const std::string& directory, const std::vector<std::string>& patterns) {
  std::set<std::string> ignored = ignored_in(directory);
  if (!patterns.empty()) {
    std::vector<std::string> query = {"ls-files", "-o", "-i", "--directory", "-z"};
    for (const std::string& pattern : patterns) query.push_back("--exclude=" + pattern);
    auto output = run_git_untracked(directory, query);
    if (!output) throw_invalid(fmt::format("cannot exclude files of {} without Git; install git", directory));
    ignored.merge(listed_paths(*output));
  }
  return pack_files(blobs, directory, files_of(directory, ignored), kMaxBytes);
}

Tree pack_all(Blobs& blobs, const std::string& directory) {
  std::vector<std::string> files;
  for (const auto& entry : fs::recursive_directory_iterator(directory)) {
    if (entry.is_symlink() || entry.is_regular_file() || entry.is_directory())
      files.push_back(entry.path().lexically_relative(directory));
    if (files.size() > 10 * kMaxFiles)
      throw_invalid(fmt::format("{} has more than {} files; store them in an archive instead", directory,
                                10 * kMaxFiles));
  }
  return pack_files(blobs, directory, files, UINT64_MAX);
}

void unpack(Blobs& blobs, const std::string& tree, const std::string& directory) {
  checked(
      unpack_listing(blobs.read(tree), [&](const std::string& blob) { return blobs.path(blob); }, directory));
}

}  // namespace troupe::directories
