#include "core/os/cgroup_limits.h"

#include <algorithm>
#include <fstream>
#include <sstream>

namespace troupe {
namespace {

std::vector<std::string> parts_of(const std::string& text, char by) {
  std::vector<std::string> out;
  std::istringstream in(text);
  for (std::string part; std::getline(in, part, by);) out.push_back(part);
  return out;
}

bool names(const std::string& list, const std::string& one) {
  auto parts = parts_of(list, ',');
  return std::find(parts.begin(), parts.end(), one) != parts.end();
}

// mountinfo escapes whitespace in octal, as in \040.
std::string unescaped(const std::string& text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 3 < text.size()) {
      out += static_cast<char>(std::strtol(text.substr(i + 1, 3).c_str(), nullptr, 8));
      i += 3;
    } else {
      out += text[i];
    }
  }
  return out;
}

// Reads a file with one number. Returns nothing for a missing file, "max", or version 1's value for no limit.
std::optional<std::uint64_t> limit_in(const std::string& path) {
  constexpr std::uint64_t kNone = std::uint64_t{1} << 60;
  std::uint64_t number = 0;
  if (!(std::ifstream(path) >> number) || number == 0 || number >= kNone) return std::nullopt;
  return number;
}

std::uint64_t field_in(const std::string& path, const std::string& name) {
  std::ifstream in(path);
  for (std::string key; in >> key;) {
    std::uint64_t number = 0;
    if (!(in >> number)) break;
    if (key == name) return number;
  }
  return 0;
}

// The file has "max 100000" or "150000 100000": the quota and the period in microseconds.
std::optional<double> quota_in(const std::string& path) {
  double quota = 0, period = 0;
  if (!(std::ifstream(path) >> quota >> period) || quota <= 0 || period <= 0) return std::nullopt;
  return quota / period;
}

std::optional<double> old_quota_in(const std::string& directory) {
  double quota = 0, period = 0;
  std::ifstream(directory + "/cpu.cfs_quota_us") >> quota;  // -1 means no quota.
  std::ifstream(directory + "/cpu.cfs_period_us") >> period;
  if (quota <= 0 || period <= 0) return std::nullopt;
  return quota / period;
}

}  // namespace

ControlGroups::ControlGroups(const std::string& root)
    : cpu_(with("cpu", root)), memory_(with("memory", root)) {}

std::vector<ControlGroups::Group> ControlGroups::with(const std::string& controller,
                                                      const std::string& root) {
  std::string unified, old;  // This process's cgroup in version 2 and version 1.
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    auto first = line.find(':'), second = line.find(':', first + 1);
    if (second == line.npos) continue;
    std::string controllers = line.substr(first + 1, second - first - 1), path = line.substr(second + 1);
    if (controllers.empty())
      unified = path;
    else if (names(controllers, controller))
      old = path;
  }
  std::vector<Group> out;
  std::ifstream mounts(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    auto dash = line.find(" - ");
    if (dash == line.npos) continue;
    auto before = parts_of(line.substr(0, dash), ' '), after = parts_of(line.substr(dash + 3), ' ');
    if (before.size() < 5 || after.size() < 3) continue;
    bool is_unified = after[0] == "cgroup2";
    if (!is_unified && (after[0] != "cgroup" || !names(after[2], controller))) continue;
    // In a container, the mount may be rooted at its own cgroup. A path outside the mount is unreachable.
    std::string begins = unescaped(before[3]), own = is_unified ? unified : old;
    if (begins != "/" && own.rfind(begins, 0) == 0) own.erase(0, begins.size());
    if (own == "/" || own.rfind("/..", 0) == 0 || own.rfind('/', 0) != 0) own.clear();
    for (std::string top = root + unescaped(before[4]);; own.erase(own.rfind('/'))) {
      out.push_back({is_unified, top + own});
      if (own.empty()) break;
    }
  }
  return out;
}

std::optional<double> ControlGroups::cpus() const {
  std::optional<double> min;
  for (const Group& group : cpu_) {
    auto quota = group.unified ? quota_in(group.directory + "/cpu.max") : old_quota_in(group.directory);
    if (quota && (!min || *quota < *min)) min = quota;
  }
  return min;
}

std::vector<ControlGroups::Memory> ControlGroups::memory() const {
  std::vector<Memory> out;
  for (const auto& [unified, directory] : memory_) {
    auto limit = limit_in(directory + (unified ? "/memory.max" : "/memory.limit_in_bytes"));
    if (!limit) continue;
    std::uint64_t used = 0;
    std::ifstream(directory + (unified ? "/memory.current" : "/memory.usage_in_bytes")) >> used;
    std::uint64_t cache =
        field_in(directory + "/memory.stat", unified ? "inactive_file" : "total_inactive_file");
    out.push_back({*limit, used - std::min(used, cache)});
  }
  return out;
}

}  // namespace troupe
