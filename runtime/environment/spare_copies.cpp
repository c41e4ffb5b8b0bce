#include "runtime/environment/spare_copies.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "core/blobs/hash.h"
#include "core/config/kept_files.h"
#include "core/os/files.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

constexpr const char* kSparePrefix = "spare-";
constexpr std::size_t kKeptSpares = 2;
constexpr std::uint64_t kMaxCopyStateBytes = 64 << 20;

struct CopiedFile {
  std::string state;
  bool has_data = false;  // It is a regular file or a symbolic link.
};

// The key is the relative path. Python's caches are left out, because Python checks them against their
// sources, and can write them again.
Result<std::map<std::string, CopiedFile>> list_copy(const std::string& scratch) {
  const std::string copy = scratch + kScratchCopy;
  std::map<std::string, CopiedFile> files;
  std::error_code failed;
  // A directory that a container has closed to the owner cannot be removed either.
  constexpr auto kOptions = std::filesystem::directory_options::skip_permission_denied;
  for (std::filesystem::recursive_directory_iterator at(copy, kOptions, failed), end; !failed && at != end;
       at.increment(failed)) {
    std::string path = at->path().string().substr(copy.size());
    bool is_cache = path.contains("/__pycache__/") && path.ends_with(".pyc");
    if (is_cache || path.ends_with("/__pycache__")) continue;
    struct stat info{};
    if (::lstat(at->path().c_str(), &info) != 0)
      return system_error(errno, "cannot list " + at->path().string());
    CopiedFile& file = files[path.substr(1)];
    file = {fmt::format("{} {}", path, info.st_mode), S_ISREG(info.st_mode) || S_ISLNK(info.st_mode)};
    if (!S_ISDIR(info.st_mode))
      file.state += fmt::format(" {} {} {}", info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  }
  if (failed) return system_error(failed.value(), "cannot list " + copy);
  return files;
}

// A NUL precedes each file, because a path can contain any other byte. The result is empty after a failure.
std::string state_of_copy(const std::string& scratch, const std::string& tree) {
  auto files = list_copy(scratch);
  if (!files) return "";
  std::string state = fmt::format("troupe copy 2\n{}\n", tree);
  for (const auto& [path, file] : *files) state.append(1, '\0').append(file.state);
  return state;
}

// The program can replace the record, and opening a FIFO would block.
std::string recorded_state(const std::string& scratch) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(scratch + kCopyState, ignored)) return "";
  auto recorded = read_file(scratch + kCopyState, kMaxCopyStateBytes);
  return recorded ? *recorded : "";
}

// Returns the tree of which the directory has an unchanged copy, or an empty string.
std::string unchanged_tree(const std::string& scratch) {
  std::string recorded = recorded_state(scratch);
  std::vector<std::string> lines = text::split(recorded, '\n');
  bool is_unchanged = lines.size() > 1 && is_hash(lines[1]) && state_of_copy(scratch, lines[1]) == recorded;
  return is_unchanged ? lines[1] : "";
}

std::string spare_beside(const std::string& scratch, const std::string& tree) {
  return std::filesystem::path(scratch).parent_path() / (kSparePrefix + tree);
}

}  // namespace

void record_copy(const std::string& scratch, const std::string& tree) {
  (void)replace_file(scratch + kCopyState, state_of_copy(scratch, tree), {.syncs = false});
}

Result<std::string> keep_written_files(const std::string& scratch, const std::string& name,
                                       const std::string& owner_directory) {
  auto files = list_copy(scratch);
  if (!files) {
    std::error_code unknown;
    bool is_missing = !std::filesystem::exists(scratch + kScratchCopy, unknown) && !unknown;
    return is_missing ? Result<std::string>(std::string()) : files.error();
  }
  const std::set<std::string> unchanged(std::from_range, text::split(recorded_state(scratch), '\0'));
  std::set<std::string> written;
  for (const auto& [path, file] : *files)
    if (file.has_data && !unchanged.contains(file.state)) written.insert(path);
  if (written.empty()) return std::string();
  return keep_files(scratch + kScratchCopy, written, name, owner_directory);
}

bool take_spare_copy(const std::string& scratch, const std::string& tree) {
  if (!is_hash(tree) || std::rename(spare_beside(scratch, tree).c_str(), scratch.c_str()) != 0) return false;
  if (unchanged_tree(scratch) == tree) return true;
  std::error_code ignored;
  std::filesystem::remove_all(scratch, ignored);
  return false;
}

void retire_copy(const std::string& scratch, const std::function<void(const std::string&)>& remove) {
  std::string tree = unchanged_tree(scratch);
  ::utimensat(AT_FDCWD, scratch.c_str(), nullptr, 0);
  if (tree.empty() || std::rename(scratch.c_str(), spare_beside(scratch, tree).c_str()) != 0)
    return remove(scratch);
  std::vector<std::pair<std::filesystem::file_time_type, std::string>> spares;
  std::error_code failed;
  std::error_code ignored;
  for (std::filesystem::directory_iterator at(std::filesystem::path(scratch).parent_path(), failed), end;
       !failed && at != end; at.increment(failed)) {
    if (at->path().filename().string().starts_with(kSparePrefix))
      spares.emplace_back(at->last_write_time(ignored), at->path());
  }
  std::ranges::sort(spares, std::greater<>());
  // The renaming keeps a program from taking a spare whose files are being removed.
  for (std::size_t index = kKeptSpares; index < spares.size(); ++index) {
    if (std::rename(spares[index].second.c_str(), scratch.c_str()) == 0) remove(scratch);
  }
}

}  // namespace troupe
