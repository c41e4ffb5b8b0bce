#include "core/config/written_files.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <map>

#include "core/base/log.h"
#include "core/config/kept_files.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

struct CopiedFile {
  std::string state;
  bool has_data = false;  // It is a regular file or a symbolic link.
};

Result<CopiedFile> inspect_copied_file(const std::string& copy, const std::string& path) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) return system_error(errno, "cannot list " + path);
  CopiedFile file{fmt::format("{} {}", path.substr(copy.size()), info.st_mode),
                  S_ISREG(info.st_mode) || S_ISLNK(info.st_mode)};
  if (!S_ISDIR(info.st_mode))
    file.state += fmt::format(" {} {} {}", info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  return file;
}

// The key is the relative path.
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
    auto file = inspect_copied_file(copy, at->path());
    if (file)
      files[path.substr(1)] = std::move(*file);
    else if (file.error().error_number != ENOENT)  // A running program may have removed it.
      return file.error();
  }
  if (failed) return system_error(failed.value(), "cannot list " + copy);
  return files;
}

}  // namespace

// A NUL precedes each file, because a path can contain any other byte.
std::string describe_copy(const std::string& scratch, const std::string& header) {
  auto files = list_copy(scratch);
  if (!files) return "";
  std::string record = header;
  for (const auto& [path, file] : *files) record.append(1, '\0').append(file.state);
  return record;
}

// The program can replace the record, and opening a FIFO would block.
std::string read_copy_record(const std::string& scratch) {
  constexpr std::uint64_t kMaxRecordBytes = 64 << 20;
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(scratch + kCopyState, ignored)) return "";
  auto recorded = read_file(scratch + kCopyState, kMaxRecordBytes);
  return recorded ? *recorded : "";
}

void record_original_files(const std::string& scratch, const std::vector<std::string>& paths) {
  if (paths.empty()) return;
  std::string record = read_copy_record(scratch);
  for (const std::string& path : paths) {
    if (auto file = inspect_copied_file(scratch + kScratchCopy, path))
      record.append(1, '\0').append(file->state);
  }
  (void)replace_file(scratch + kCopyState, record, {.syncs = false});
}

Result<std::set<std::string>> list_written_files(const std::string& scratch) {
  std::set<std::string> written;
  if (std::error_code unknown; !std::filesystem::exists(scratch + kScratchCopy, unknown) && !unknown)
    return written;
  auto files = list_copy(scratch);
  if (!files) return files.error();
  const std::set<std::string> unchanged(std::from_range, text::split(read_copy_record(scratch), '\0'));
  for (const auto& [path, file] : *files)
    if (file.has_data && !unchanged.contains(file.state)) written.insert(path);
  return written;
}

Result<std::string> keep_written_files(const std::string& scratch, const std::string& name,
                                       const std::string& owner_directory) {
  auto written = list_written_files(scratch);
  if (!written) return written.error();
  if (written->empty()) return std::string();
  return keep_files(scratch + kScratchCopy, *written, name, owner_directory);
}

Result<void> keep_written_files_below(const std::string& root, const std::string& owner_directory,
                                      const std::string& prefix) {
  namespace fs = std::filesystem;
  std::error_code failed, ignored;
  for (fs::directory_iterator at(root, failed), end; !failed && at != end; at.increment(failed)) {
    const std::string path = at->path(), name = at->path().filename();
    if (!fs::is_directory(at->symlink_status(ignored)) || name == "environments" || !name.starts_with(prefix))
      continue;
    const bool is_copy = fs::exists(path + kCopyState, ignored) && fs::exists(path + kScratchCopy, ignored);
    const bool is_all_written = name == "kept" || (fs::path(root).filename() == "scratch" &&
                                                   name.starts_with("job-") && !name.contains("-upload-"));
    if (!is_copy && !is_all_written) {
      if (auto below = keep_written_files_below(path, owner_directory); !below) return below;
    } else if (!fs::is_empty(path, ignored)) {
      auto kept = is_copy ? keep_written_files(path, "program", owner_directory)
                          : keep_files(root, {name}, "program", owner_directory);
      if (!kept) return kept.error();
      if (!kept->empty()) log(Level::warning, "a program's node has ended or is leaving, and " + *kept);
    }
  }
  if (failed && failed != std::errc::no_such_file_or_directory)
    return system_error(failed.value(), "cannot list " + root);
  return {};
}

bool is_own_directory(const std::string& path) {
  struct stat info{};
  return ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == ::geteuid();
}

void retire_abandoned_directories() {
  namespace fs = std::filesystem;
  const std::string prefix = kTemporaryDirectoryPrefix;
  std::error_code failed;
  const fs::path parent = fs::temp_directory_path(failed);
  for (fs::directory_iterator at(parent, failed), end; !failed && at != end; at.increment(failed)) {
    const std::string name = at->path().filename();
    const int pid = name.starts_with(prefix) ? std::atoi(name.c_str() + prefix.size()) : 0;
    if (pid <= 0 || !has_exited(pid)) continue;
    // The renaming keeps two processes from dividing the files between them.
    const std::string own = parent / fmt::format("{}{}{}", prefix, ::getpid(), name.substr(name.rfind('-')));
    if (!is_own_directory(at->path()) || ::rename(at->path().c_str(), own.c_str()) != 0) continue;
    auto kept = keep_written_files(own, "killed");
    if (!kept || !kept->empty())
      log(Level::warning, "a process was killed, and " + (kept ? *kept : kept.error().message));
    if (std::error_code ignored; kept) fs::remove_all(own, ignored);
  }
}

}  // namespace troupe
