#include "runtime/agent/upload_scratch.h"

#include <fmt/core.h>

#include <chrono>
#include <system_error>
#include <utility>

#include "core/os/signals.h"
#include "runtime/agent/tasks/task_files.h"
#include "runtime/environment/spare_copies.h"

namespace troupe {

// Clusters that share a machine number their jobs alike, and a job may return before its copy is removed.
UploadScratch::UploadScratch(const std::string& prefix, std::optional<Account> account)
    : path_(
          fmt::format("{}-upload-{:x}", prefix, std::chrono::system_clock::now().time_since_epoch().count())),
      account_(std::move(account)) {}

UploadScratch::~UploadScratch() {
  auto remove = [path = path_, account = account_] {
    FileAccessAs as_owner(account);
    retire_copy(path, node_tasks::remove_tree);
  };
  try {
    thread_without_signals(remove).detach();
  } catch (const std::system_error&) {
    remove();
  }
}

}  // namespace troupe
