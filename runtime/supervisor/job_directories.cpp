#include "runtime/supervisor/job_directories.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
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
  if (substitute_.empty()) return;
  FileAccessAs as_owner(account_);
  remove_tree(substitute_);
}

std::vector<std::string> JobDirectories::prepare(Launch& launch) {
  account_ = launch.account;
  FileAccessAs as_owner(account_);
  std::vector<std::string> notes;
  if (auto note = check_home(launch)) notes.push_back(*note);
  if (auto note = prepare_temporary_directory(launch)) notes.push_back(*note);
  return notes;
}

// Scripts run `rm -r $TMPDIR/*`, so the variable must neither vanish nor name a shared directory instead.
std::optional<std::string> JobDirectories::prepare_temporary_directory(Launch& launch) {
  std::string directory = find_variable(launch.environment, "TMPDIR").value_or("");
  // A relative path refers to the working directory, and the job may create it there.
  if (!directory.starts_with('/') || is_writable_directory(directory)) return std::nullopt;
  std::error_code ignored;
  if (std::filesystem::create_directories(directory, ignored)) ::chmod(directory.c_str(), 0700);
  if (is_writable_directory(directory))
    return fmt::format("created the directory in TMPDIR, {}, on node {}", directory, launch.node_name);
  std::string problem =
      fmt::format("cannot create or write to TMPDIR={} on node {}", directory, launch.node_name);
  std::string substitute = "/tmp/troupe-job-XXXXXX";
  if (::mkdtemp(substitute.data()) == nullptr) return problem;
  substitute_ = substitute;
  replace_variable(launch.environment, "TMPDIR", substitute_);
  return fmt::format("{}, so the job gets {}, which is removed afterward", problem, substitute_);
}

}  // namespace troupe::node_tasks
