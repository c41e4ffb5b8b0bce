#include "runtime/supervisor/job_directories.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "core/os/process.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

bool is_writable_directory(const std::string& path) {
  return ::faccessat(AT_FDCWD, (path + "/.").c_str(), W_OK, AT_EACCESS) == 0;
}

// HOME is never replaced, because a script may delete a HOME that it has chosen.
std::optional<std::string> check_home(const Launch& launch) {
  std::string home = find_variable(launch.environment, "HOME").value_or("");
  if (!launch.account || launch.is_attached || !home.starts_with('/')) return std::nullopt;
  if (can_use_directory(home)) return std::nullopt;
  return fmt::format(
      "the job's account cannot write to HOME={} on node {}; use --env HOME=DIRECTORY if the job needs one",
      home, launch.node_name);
}

}  // namespace

JobDirectories::~JobDirectories() {
  if (private_directory_.empty()) return;
  FileAccessAs as_owner(account_);
  remove_tree(private_directory_);
}

// Scripts run `rm -r $TMPDIR/*`, so the variable must neither vanish nor name a shared directory instead.
Result<std::vector<std::string>> JobDirectories::prepare(Launch& launch) {
  account_ = launch.account;
  FileAccessAs as_owner(account_);
  std::vector<std::string> notes;
  if (auto note = check_home(launch)) notes.push_back(*note);
  std::optional<std::string> given = find_variable(launch.environment, "TMPDIR");
  if (!given && !launch.slurm) return notes;
  if (const std::string directory = given.value_or(""); !directory.empty()) {
    // A relative path refers to the working directory, and the job may create it there.
    if (!directory.starts_with('/') || is_writable_directory(directory)) return notes;
    std::error_code ignored;
    if (std::filesystem::create_directories(directory, ignored)) ::chmod(directory.c_str(), 0700);
    if (is_writable_directory(directory)) {
      notes.push_back(
          fmt::format("created the directory in TMPDIR, {}, on node {}", directory, launch.node_name));
      return notes;
    }
    notes.push_back(fmt::format(
        "cannot create or write to TMPDIR={} on node {}, so the job gets {}, which is removed afterward",
        directory, launch.node_name, launch.temporary_directory));
  }
  if (auto used = use_private_directory(launch); !used) return used.error();
  // A container gets the directory only if it was asked for, because that needs `env` in the image.
  if (!launch.image.empty() && !given.value_or("").empty()) return notes;
  replace_variable(launch.environment, kPrivateTemporaryVariable, launch.temporary_directory);
  replace_variable(
      launch.environment, "TROUPE_JOB_VARIABLES",
      fmt::format("{},{}", find_variable(launch.environment, "TROUPE_JOB_VARIABLES").value_or(""),
                  kPrivateTemporaryVariable));
  return notes;
}

Result<void> JobDirectories::use_private_directory(Launch& launch) {
  const std::string& directory = launch.temporary_directory;
  struct stat info{};
  // The attached commands share the directory, so it may exist. Another account may have guessed its name.
  if ((::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) || ::lstat(directory.c_str(), &info) != 0)
    return system_error(errno, "cannot create the job's temporary directory " + directory);
  if (!S_ISDIR(info.st_mode) || info.st_uid != (account_ ? account_->uid : ::geteuid()))
    return system_error(EEXIST, "cannot create the job's temporary directory " + directory);
  if (!launch.is_attached) private_directory_ = directory;
  replace_variable(launch.environment, "TMPDIR", directory);
  return {};
}

}  // namespace troupe::node_tasks
