#include "runtime/agent/tasks/task_store.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <thread>

#include "core/base/backoff.h"
#include "core/config/home.h"
#include "runtime/agent/tasks/task_log.h"

namespace troupe::node_tasks {
namespace {

constexpr std::uint64_t kMaxKeptBytes = std::uint64_t{4} << 30;
constexpr std::uint64_t kMinFreeBytes = std::uint64_t{1} << 30;
constexpr std::size_t kLogsKeptOnFullDisk = 20;  // Clients may still be reading the newest logs.
constexpr auto kUnusedDirectoryAge = std::chrono::days(7);
constexpr int kMaxDirectorySuffix = 10'000;
constexpr int kLockAttempts = 11;  // They span half a second.

std::vector<std::filesystem::path> directory_entries(const std::string& directory) {
  std::vector<std::filesystem::path> entries;
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end;
       at.increment(error))
    entries.push_back(at->path());
  return entries;
}

bool has_running_task(const std::string& root) {
  auto entries = directory_entries(root);
  return std::any_of(entries.begin(), entries.end(),
                     [](const auto& entry) { return static_cast<bool>(open_control(entry)); });
}

// The job's written files could not be moved out of it.
bool has_work_directory(const std::string& task) {
  return ::access((task + kWorkDirectory).c_str(), F_OK) == 0;
}

Result<UniqueFd> lock_root(const std::string& root, int attempts) {
  if (auto made = make_private_directory(root); !made) return made.error();
  Backoff backoff(std::chrono::milliseconds(10), std::chrono::milliseconds(64));
  for (;; std::this_thread::sleep_for(backoff.next())) {
    auto lock = lock_file(root + kLockFile, LockMode::exclusive);
    if (lock) ::utimensat(AT_FDCWD, root.c_str(), nullptr, 0);
    if (lock || lock.error().kind != ErrorKind::already_exists || --attempts <= 0) return lock;
  }
}

void remove_unused_siblings(const std::string& root) {
  for (const auto& sibling : directory_entries(std::filesystem::path(root).parent_path())) {
    std::error_code error;
    auto modified = std::filesystem::last_write_time(sibling, error);
    if (error || std::filesystem::file_time_type::clock::now() - modified < kUnusedDirectoryAge) continue;
    std::string lock_path = sibling.string() + kLockFile;
    if (::access(lock_path.c_str(), F_OK) != 0) continue;
    auto lock = lock_file(lock_path, LockMode::exclusive);
    if (lock && !has_running_task(sibling) &&
        std::ranges::none_of(directory_entries(sibling), has_work_directory))
      remove_tree(sibling);
  }
}

Result<std::unique_ptr<TaskStore>> claim_store(const std::string& path, DirectoryUse use) {
  if (use != DirectoryUse::exclusive) {
    for (const auto& sibling : directory_entries(std::filesystem::path(path).parent_path())) {
      if (!sibling.string().starts_with(path + ".") && sibling != path) continue;
      UniqueFd file(::open((sibling.string() + kLockFile).c_str(), O_RDONLY | O_CLOEXEC));
      if (is_locked(file.get()) || !has_running_task(sibling)) continue;
      if (auto lock = lock_root(sibling, 1)) return std::make_unique<TaskStore>(sibling, std::move(*lock));
    }
  }
  for (int suffix = 0;; ++suffix) {
    std::string root = suffix == 0 ? path : fmt::format("{}.{}", path, suffix);
    // A predecessor that was just killed can hold the lock for a moment.
    bool is_own = suffix == 0 && use != DirectoryUse::unnamed;
    auto lock = lock_root(root, is_own ? kLockAttempts : 1);
    if (lock) return std::make_unique<TaskStore>(root, std::move(*lock));
    bool is_taken = lock.error().kind == ErrorKind::already_exists;
    if (!is_taken || use == DirectoryUse::exclusive || suffix == kMaxDirectorySuffix) return lock.error();
  }
}

}  // namespace

Result<std::unique_ptr<TaskStore>> TaskStore::open(const std::string& path, DirectoryUse use,
                                                   std::size_t max_kept_logs) {
  auto store = claim_store(path, use);
  if (!store) return store;
  (*store)->max_kept_logs_ = max_kept_logs;
  if (use != DirectoryUse::exclusive)
    (*store)->in_background([root = (*store)->root_] { remove_unused_siblings(root); });
  return store;
}

std::vector<TaskId> TaskStore::recover() {
  std::vector<TaskId> unacknowledged;
  std::vector<TaskId> retired;
  for (const auto& entry : directory_entries(root_)) {
    auto id = TaskId::parse(entry.filename());
    if (!id) continue;
    bool is_retired = ::access((entry.string() + kAcknowledgedFile).c_str(), F_OK) == 0;
    (is_retired ? retired : unacknowledged).push_back(*id);
  }
  in_background([this, retired = std::move(retired)] {
    std::vector<std::pair<std::filesystem::file_time_type, std::string>> by_age;
    for (const TaskId& id : retired) {
      std::error_code ignored;
      std::string directory = directory_of(id);
      by_age.emplace_back(std::filesystem::last_write_time(directory, ignored), directory);
    }
    std::sort(by_age.begin(), by_age.end());
    for (const auto& [time, directory] : by_age) keep_log(directory);
  });
  return unacknowledged;
}

void TaskStore::retire(const TaskId& id) {
  in_background([this, directory = directory_of(id)] { keep_log(directory); });
}

void TaskStore::in_background(std::function<void()> work) {
  // The work runs even though its promise is dropped.
  auto dropped = background_.run<bool>([work = std::move(work)] {
    work();
    return true;
  });
}

void TaskStore::keep_log(const std::string& directory) {
  std::uint64_t bytes = log_disk_usage(directory);
  if (bytes == 0 && !has_work_directory(directory)) return remove_tree(directory);
  UniqueFd marker(::open((directory + kAcknowledgedFile).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (has_work_directory(directory)) return;
  kept_.push_back({directory, bytes});
  kept_bytes_ += bytes;
  auto is_disk_full = [this] {
    std::error_code error;
    auto space = std::filesystem::space(root_, error);
    return !error && space.available < kMinFreeBytes;
  };
  while (kept_.size() > max_kept_logs_ || kept_bytes_ > kMaxKeptBytes ||
         (kept_.size() > kLogsKeptOnFullDisk && is_disk_full())) {
    remove_tree(kept_.front().directory);
    kept_bytes_ -= kept_.front().bytes;
    kept_.pop_front();
  }
}

}  // namespace troupe::node_tasks
