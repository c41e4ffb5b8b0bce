#include "core/os/cgroup_parent.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <string_view>
#include <vector>

#include "core/os/cgroup_limits.h"
#include "core/os/fd.h"

namespace troupe {
namespace {

constexpr std::string_view kLeaf = "/troupe.agent";

bool lists_controller(const std::string& path, const std::string& controller) {
  std::ifstream file(path);
  for (std::string word; file >> word;) {
    if (word == controller) return true;
  }
  return false;
}

// Only the real root has no type. It can have both processes and controllers for its children.
bool is_real_root(const std::string& directory) {
  return ::access((directory + "/cgroup.type").c_str(), F_OK) != 0;
}

bool is_delegated(const std::string& directory, const std::string& root) {
  return ::access((root + "/run/systemd/system").c_str(), F_OK) != 0 ||
         ::getxattr(directory.c_str(), "trusted.delegate", nullptr, 0) > 0 ||
         ::getxattr(directory.c_str(), "user.delegate", nullptr, 0) > 0;
}

// A process may fork while the others are being moved, so this takes several rounds.
Result<void> enable_in(const std::string& directory, const std::string& controller) {
  constexpr int kMaxRounds = 10;
  std::string leaf = directory + std::string(kLeaf);
  for (int round = 0;; ++round) {
    std::ifstream processes(directory + "/cgroup.procs");
    for (std::string pid; !is_real_root(directory) && processes >> pid;) {
      if (!create_group_directory(leaf)) return system_error(errno, "cannot create the cgroup " + leaf);
      (void)write_cgroup_file(leaf + "/cgroup.procs", pid);  // It may have exited.
    }
    Result<void> enabled = write_cgroup_file(directory + "/cgroup.subtree_control", "+" + controller);
    if (enabled || round == kMaxRounds) return enabled;
  }
}

}  // namespace

// The umask may be a user's. Other accounts must not create groups here, and a job must be able to read its
// limits. Returns false with errno set.
bool create_group_directory(const std::filesystem::path& path) {
  constexpr mode_t kMode = 0755;
  if (::access(path.parent_path().c_str(), F_OK) != 0 && !create_group_directory(path.parent_path()))
    return false;
  if (::mkdir(path.c_str(), kMode) != 0) return errno == EEXIST;
  return ::chmod(path.c_str(), kMode) == 0;
}

Result<void> write_cgroup_file(const std::string& path, const std::string& value) {
  UniqueFd file(::open(path.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC));
  if (file && ::write(file.get(), value.data(), value.size()) == std::ssize(value)) return {};
  return system_error(errno, fmt::format("cannot write \"{}\" to {}", value, path));
}

std::optional<CgroupParent> CgroupParent::find(const std::string& root) {
  std::vector<ControlGroups::Group> groups = ControlGroups::with("", root);
  std::erase_if(groups, [](const ControlGroups::Group& group) { return !group.unified; });
  if (groups.empty()) return std::nullopt;
  const std::string& top = groups.back().directory;
  std::string own = groups.front().directory;
  if (own.ends_with(kLeaf)) own.resize(own.size() - kLeaf.size());
  CgroupParent parent(top + "/troupe", top);
  if (const char* named = std::getenv("TROUPE_CGROUP"); named != nullptr && *named != 0) {
    std::string directory = top + (*named == '/' ? "" : "/") + named;
    return CgroupParent(directory, directory, true);
  }
  if (!is_real_root(own) && is_delegated(own, root)) parent = {own, own};
  return ::access(parent.granted_.c_str(), W_OK) == 0 ? std::optional(parent) : std::nullopt;
}

bool CgroupParent::offers(const std::string& controller) const {
  return is_named_ || lists_controller(granted_ + "/cgroup.controllers", controller);
}

Result<void> CgroupParent::enable(const std::string& controller) const {
  if (is_named_ && ::access(directory_.c_str(), W_OK) != 0)
    return system_error(
        errno,
        fmt::format("TROUPE_CGROUP must name a writable cgroup, got {}; is troupe-jobs.service running?",
                    directory_));
  if (granted_ != directory_) {
    if (!create_group_directory(directory_))
      return system_error(errno, "cannot create the cgroup " + directory_);
    if (auto enabled = enable_in(granted_, controller); !enabled) return enabled;
  }
  return enable_in(directory_, controller);
}

}  // namespace troupe
