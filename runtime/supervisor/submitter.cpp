#include "runtime/supervisor/submitter.h"

#include <fmt/core.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "core/os/process.h"
#include "runtime/agent/tasks/task_environment.h"
#include "runtime/agent/tasks/task_files.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace troupe::node_tasks {
namespace {

// The limits on time, processes and address space are left out, because login nodes restrict them.
constexpr int kInheritedLimits[] = {RLIMIT_STACK, RLIMIT_NOFILE, RLIMIT_CORE, RLIMIT_MEMLOCK};
constexpr std::uintmax_t kMaxScriptBytes = 4 << 20;

std::optional<std::uint64_t> hash_script(const std::string& path) {
  std::error_code error;
  if (std::filesystem::file_size(path, error) > kMaxScriptBytes || error) return std::nullopt;
  auto contents = read_file(path);
  if (!contents) return std::nullopt;
  return XXH3_64bits(contents->data(), contents->size());
}

// umask() can read the mask only by changing it, which would affect the files of other threads.
mode_t current_umask() {
  constexpr std::string_view kField = "\nUmask:";
  auto status = read_file("/proc/self/status");
  std::size_t at = status ? status->find(kField) : std::string::npos;
  if (at == std::string::npos) return S_IRWXG | S_IRWXO;
  return static_cast<mode_t>(std::strtoul(status->c_str() + at + kField.size(), nullptr, 8));
}

std::istringstream take_variable(std::vector<std::string>& environment, const char* name) {
  std::istringstream value(find_variable(environment, name).value_or(""));
  erase_variable(environment, name);
  return value;
}

}  // namespace

std::string process_settings_entry() {
  std::string entry = fmt::format("{}={} {}", kSettingsVariable, ::getuid(), current_umask());
  for (int resource : kInheritedLimits) {
    rlimit limit{};
    ::getrlimit(resource, &limit);
    entry += fmt::format(" {}", limit.rlim_cur);
  }
  return entry + fmt::format(" {}", ::getgid());
}

void adopt_process_settings(std::vector<std::string>& environment, std::optional<Account>& account) {
  std::istringstream value = take_variable(environment, kSettingsVariable);
  uid_t user = 0;
  mode_t mask = 0;
  if (!(value >> user >> mask)) return;
  // The node agent must be able to read the supervisor's own files.
  if (account || user == ::getuid()) ::umask(mask & (S_IRWXG | S_IRWXO));
  for (int resource : kInheritedLimits) {
    rlim_t wanted = 0;
    rlimit limit{};
    if (!(value >> wanted) || ::getrlimit(resource, &limit) != 0) return;
    limit.rlim_cur = std::clamp(wanted, limit.rlim_cur, limit.rlim_max);
    ::setrlimit(resource, &limit);
  }
  // On a machine with other user IDs, the group ID has another meaning too.
  gid_t group = 0;
  if (value >> group && account && user == account->uid && std::ranges::count(account->groups, group) > 0)
    account->gid = group;
}

std::optional<std::string> script_entry(const std::string& path) {
  std::optional<std::uint64_t> hash = hash_script(path);
  if (!hash) return std::nullopt;
  return fmt::format("{}={} {}", kScriptVariable, *hash, path);
}

std::optional<std::string> check_script(std::vector<std::string>& environment) {
  std::istringstream value = take_variable(environment, kScriptVariable);
  std::uint64_t submitted = 0;
  std::string path;
  if (!(value >> submitted) || !std::getline(value.ignore(), path, '\0')) return std::nullopt;
  if (hash_script(path).value_or(submitted) == submitted) return std::nullopt;
  return fmt::format("{} has changed since the job was submitted; the job runs the new contents", path);
}

}  // namespace troupe::node_tasks
