#include "runtime/agent/job_directories.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/agent/tasks/task_environment.h"

namespace troupe {
namespace {

constexpr const char* kDefaultTemporaryDirectory = "/tmp";

bool is_writable_directory(const std::string& path, const std::optional<Account>& account) {
  FileAccessAs as_owner(account);
  return !path.empty() && ::faccessat(AT_FDCWD, (path + "/.").c_str(), W_OK, AT_EACCESS) == 0;
}

bool create_private_directory(const std::string& path, const std::optional<Account>& account) {
  FileAccessAs as_owner(account);
  return ::mkdir(path.c_str(), 0700) == 0;
}

}  // namespace

std::optional<std::string> provide_temporary_directory(std::vector<std::string>& environment,
                                                       const std::optional<Account>& account,
                                                       const std::string& node_name) {
  std::string directory = node_tasks::find_variable(environment, "TMPDIR").value_or("");
  if (directory.empty()) {
    node_tasks::replace_variable(environment, "TMPDIR", kDefaultTemporaryDirectory);
    return std::nullopt;
  }
  // A relative path refers to the working directory, and the job may create it there.
  if (!directory.starts_with('/')) return std::nullopt;
  // Another job may create the directory at the same time, so the check comes second.
  if (create_private_directory(directory, account))
    return fmt::format("created the directory {} on node {}, because TMPDIR names it", directory, node_name);
  if (is_writable_directory(directory, account)) return std::nullopt;
  node_tasks::replace_variable(environment, "TMPDIR", kDefaultTemporaryDirectory);
  return fmt::format("cannot create or write to {} on node {}, so the job runs with TMPDIR={}", directory,
                     node_name, kDefaultTemporaryDirectory);
}

std::optional<std::string> replace_foreign_home(std::vector<std::string>& environment,
                                                const std::optional<Account>& account) {
  std::optional<std::string> home = node_tasks::find_variable(environment, "HOME");
  if (!account || !home || is_writable_directory(*home, account)) return std::nullopt;
  passwd entry{};
  passwd* found = nullptr;
  std::vector<char> buffer(64 << 10);
  ::getpwuid_r(account->uid, &entry, buffer.data(), buffer.size(), &found);
  if (found == nullptr || !is_writable_directory(entry.pw_dir, account)) return std::nullopt;
  node_tasks::replace_variable(environment, "HOME", entry.pw_dir);
  node_tasks::replace_variable(environment, "USER", entry.pw_name);
  node_tasks::replace_variable(environment, "LOGNAME", entry.pw_name);
  return fmt::format("the account {0} cannot write to {1}, so the job runs with HOME={2} and USER={0}",
                     entry.pw_name, *home, entry.pw_dir);
}

}  // namespace troupe
