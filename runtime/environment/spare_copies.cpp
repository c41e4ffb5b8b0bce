#include "runtime/environment/spare_copies.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include "core/blobs/hash.h"
#include "core/os/files.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

constexpr const char* kCopyState = "/state";
constexpr const char* kSparePrefix = "spare-";
constexpr std::size_t kKeptSpares = 2;
constexpr std::uint64_t kMaxCopyStateBytes = 256;

// Python's caches may change, because Python checks them against their sources.
std::optional<std::string> state_of_copy(const std::string& scratch, const std::string& tree) {
  std::vector<std::string> lines;
  std::error_code failed;
  for (std::filesystem::recursive_directory_iterator at(scratch + kScratchCopy, failed), end;
       !failed && at != end; at.increment(failed)) {
    std::string path = at->path().string().substr(scratch.size());
    bool is_cache = path.find("/__pycache__/") != path.npos && path.ends_with(".pyc");
    if (is_cache || path.ends_with("/__pycache__")) continue;
    struct stat info{};
    if (::lstat(at->path().c_str(), &info) != 0) return std::nullopt;
    lines.push_back(fmt::format("{} {}", path, info.st_mode));
    if (!S_ISDIR(info.st_mode))
      lines.back() += fmt::format(" {} {} {}", info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  }
  if (failed) return std::nullopt;
  std::ranges::sort(lines);
  return fmt::format("troupe copy 1\n{}\n{}\n", tree, hash_of(fmt::format("{}", fmt::join(lines, "\n"))));
}

// Returns the tree of which the directory has an unchanged copy, or an empty string.
std::string unchanged_tree(const std::string& scratch) {
  auto recorded = read_file(scratch + kCopyState, kMaxCopyStateBytes);
  std::vector<std::string> lines = text::split(recorded ? *recorded : "", '\n');
  return lines.size() > 1 && is_hash(lines[1]) && state_of_copy(scratch, lines[1]) == *recorded ? lines[1]
                                                                                                : "";
}

std::string spare_beside(const std::string& scratch, const std::string& tree) {
  return std::filesystem::path(scratch).parent_path() / (kSparePrefix + tree);
}

}  // namespace

void record_copy(const std::string& scratch, const std::string& tree) {
  if (auto state = state_of_copy(scratch, tree))
    (void)replace_file(scratch + kCopyState, *state, {.syncs = false});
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
