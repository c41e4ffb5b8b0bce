#include "runtime/agent/program_cache.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <thread>
#include <vector>

#include "core/programs/elf_file.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kKeptPrograms = 16;

UniqueFd open_lock(const std::string& directory) {
  return UniqueFd(::open((directory + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
}

std::vector<fs::path> entries_of(const fs::path& directory) {
  std::vector<fs::path> entries;
  std::error_code failed;
  for (fs::directory_iterator at(directory, failed), end; !failed && at != end; at.increment(failed))
    entries.push_back(at->path());
  return entries;
}

// The file appears complete or not at all. It is copied if the file system has no hard links.
Result<void> link_executable(const std::string& from, const std::string& to) {
  std::string partial = to + ".partial";
  std::error_code failed;
  fs::create_directories(fs::path(to).parent_path(), failed);
  fs::remove(partial, failed);
  fs::create_hard_link(from, partial, failed);
  if (failed) fs::copy_file(from, partial, failed);
  if (!failed) fs::permissions(partial, fs::perms::owner_exec, fs::perm_options::add, failed);
  if (!failed) fs::rename(partial, to, failed);
  if (failed) return system_error(failed.value(), "cannot create " + to);
  return {};
}

}  // namespace

Result<ProgramCache> ProgramCache::open(const std::string& blobs_path, const std::string& key,
                                        const std::function<bool()>& is_canceled) {
  auto blobs = BlobDirectory::open(blobs_path);
  if (!blobs) return blobs.error();
  ProgramCache cache(std::move(*blobs));
  std::error_code failed;
  cache.root_ = fs::absolute(blobs_path, failed) / "programs";
  cache.directory_ = cache.root_ + "/" + key;
  fs::create_directories(cache.root_, failed);
  cache.lock_ = open_lock(cache.root_);
  if (!cache.lock_) return system_error(errno, "cannot create a file in " + cache.root_);
  while (::flock(cache.lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    if (is_canceled())
      return Error(ErrorKind::cancelled, fmt::format("gave up waiting for the lock {}/lock", cache.root_));
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  fs::create_directories(cache.directory_, failed);
  cache.pin_ = std::make_shared<UniqueFd>(open_lock(cache.directory_));
  if (!*cache.pin_) return system_error(errno, "cannot create a file in " + cache.directory_);
  ::flock(cache.pin_->get(), LOCK_SH | LOCK_NB);
  ::futimens(cache.pin_->get(), nullptr);
  return cache;
}

Result<std::string> ProgramCache::add(const ProgramFile& file, const std::string& subdirectory,
                                      const Download& download) {
  std::string path = fmt::format("{}/{}/{}", directory_, subdirectory, file.name());
  if (has_build(path, file.build)) return path;
  std::string cached = root_ + "/files/" + fs::path(file.build).filename().string();
  if (!has_build(cached, file.build)) {
    auto blob = download(blobs_);
    if (!blob) return blob.error();
    if (auto linked = link_executable(blobs_.path_of(*blob), cached); !linked) return linked.error();
  }
  if (auto linked = link_executable(cached, path); !linked) return linked.error();
  return path;
}

void ProgramCache::evict() const {
  std::error_code ignored;
  std::vector<std::pair<fs::file_time_type, fs::path>> programs;
  for (const fs::path& entry : entries_of(root_)) {
    auto used = fs::last_write_time(entry / "lock", ignored);
    if (!ignored) programs.emplace_back(used, entry);
  }
  if (programs.size() <= kKeptPrograms) return;
  std::sort(programs.rbegin(), programs.rend());
  for (std::size_t i = kKeptPrograms; i < programs.size(); ++i) {
    UniqueFd lock = open_lock(programs[i].second);
    if (::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) fs::remove_all(programs[i].second, ignored);
  }
  (void)blobs_.collect({});
  for (const fs::path& file : entries_of(root_ + "/files")) {
    if (fs::hard_link_count(file, ignored) == 1) fs::remove(file, ignored);
  }
}

}  // namespace troupe
