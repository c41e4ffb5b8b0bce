#include "runtime/environment/spare_copies.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <utility>
#include <vector>

#include "core/blobs/hash.h"
#include "core/os/files.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

constexpr const char* kSparePrefix = "spare-";
constexpr std::size_t kKeptSpares = 2;

std::string state_of_copy(const std::string& scratch, const std::string& tree) {
  return describe_copy(scratch, fmt::format("troupe copy 2\n{}\n", tree));
}

// Returns the tree of which the directory has an unchanged copy, or an empty string.
std::string unchanged_tree(const std::string& scratch) {
  std::string recorded = read_copy_record(scratch);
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
