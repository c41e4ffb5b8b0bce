#include "runtime/durable/stray_journal.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>

#include <filesystem>
#include <vector>

#include "core/base/log.h"
#include "core/os/fd.h"

namespace troupe {
namespace {

bool holds_journal(const std::filesystem::path& directory) {
  std::error_code ignored;
  return std::filesystem::exists(directory / "journal", ignored);
}

// An actor's directory is named after its ID and a random key, so the name identifies it on every node.
std::vector<std::string> stray_copies(const std::filesystem::path& directory) {
  std::vector<std::string> found;
  std::filesystem::path root = directory.parent_path().parent_path();
  if (root.filename() != "journals") return found;
  std::error_code failed;
  for (std::filesystem::directory_iterator at(root.parent_path() / "nodes", failed), end;
       !failed && at != end; at.increment(failed)) {
    std::filesystem::path candidate = at->path() / "journals" / directory.filename();
    if (holds_journal(candidate)) found.push_back(candidate);
  }
  return found;
}

}  // namespace

Result<void> adopt_stray_journal(const std::string& directory) {
  if (holds_journal(directory)) return {};
  std::vector<std::string> copies = stray_copies(directory);
  if (copies.empty()) return {};
  if (copies.size() > 1) {
    return Error(ErrorKind::internal,
                 fmt::format("the actor has several journals: {}; move the files of the right one to {}",
                             fmt::join(copies, ", "), directory));
  }
  const std::string& stray = copies.front();
  UniqueFd lock(::open((stray + "/lock").c_str(), O_RDWR | O_CLOEXEC));
  if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    return Error(
        ErrorKind::already_exists,
        fmt::format("{}/lock is locked: an earlier incarnation of the actor is still running", stray));
  }
  std::error_code failed;
  std::filesystem::remove(directory + "/lock", failed);  // left by an attempt that found no journal
  std::filesystem::rename(stray, directory, failed);
  if (failed) {
    return Error(ErrorKind::internal,
                 fmt::format("the actor's journal cannot be moved to this node's directory ({}); run "
                             "`mkdir -p {} && mv {}/* {}`",
                             failed.message(), directory, stray, directory));
  }
  log(Level::info, fmt::format("moved the journal in {} to {}", stray, directory));
  return {};
}

}  // namespace troupe
