#include "runtime/agent/upload_scratch.h"

#include <fmt/core.h>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <utility>

#include "core/base/log.h"
#include "core/os/signals.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/environment/spare_copies.h"

namespace troupe {
namespace {

// Delays the exit of the process until no thread is moving files.
class Retirements {
 public:
  ~Retirements() { wait(); }
  void wait() {
    std::unique_lock lock(mutex_);
    has_changed_.wait(lock, [this] { return count_ == 0; });
  }
  void add(int change) {
    std::lock_guard lock(mutex_);
    count_ += change;
    has_changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable has_changed_;
  int count_ = 0;
};

Retirements& retirements() {
  static Retirements instance;
  return instance;
}

void retire_scratch(const std::string& path, const std::string& owner_directory) {
  auto kept = keep_written_files(path, "program", owner_directory);
  if (!kept) return log(Level::error, fmt::format("leaving {} in place: {}", path, kept.error().message));
  if (!kept->empty()) log(Level::warning, "a program has ended, and " + *kept);
  retire_copy(path, node_tasks::remove_tree);
}

}  // namespace

// Clusters that share a machine number their jobs alike, and a job may return before its copy is removed.
UploadScratch::UploadScratch(const std::string& prefix, std::optional<Account> account,
                             std::string owner_directory)
    : path_(
          fmt::format("{}-upload-{:x}", prefix, std::chrono::system_clock::now().time_since_epoch().count())),
      account_(std::move(account)),
      owner_directory_(std::move(owner_directory)) {}

void UploadScratch::wait_for_retirements() { retirements().wait(); }

UploadScratch::~UploadScratch() {
  retirements().add(1);
  auto remove = [path = path_, account = account_, owner_directory = owner_directory_] {
    FileAccessAs as_owner(account);
    retire_scratch(path, owner_directory);
    retirements().add(-1);
  };
  try {
    thread_without_signals(remove).detach();
  } catch (const std::system_error&) {
    remove();
  }
}

}  // namespace troupe
