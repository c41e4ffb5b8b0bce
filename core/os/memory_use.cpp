#include "core/os/memory_use.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "core/os/cgroup_limits.h"
#include "core/os/process_tree.h"

namespace troupe {
namespace {

constexpr std::size_t kMostChildren = 256;

// The kernel formats the whole file for each reader, so both numbers are taken in one pass.
MachineMemory read_meminfo() {
  MachineMemory out;
  std::ifstream in("/proc/meminfo");
  for (std::string word; in >> word;) {
    std::uint64_t kibibytes = 0;
    if (word == "MemTotal:" && in >> kibibytes) out.total = kibibytes << 10;
    if (word != "MemAvailable:" || !(in >> kibibytes)) continue;
    out.available = kibibytes << 10;
    break;
  }
  return out;
}

}  // namespace

std::vector<pid_t> process_tree(pid_t process) {
  std::vector<pid_t> tree = list_descendants({process}, kMostChildren - 1);
  tree.insert(tree.begin(), process);
  return tree;
}

std::uint64_t anonymous_bytes(pid_t process) {
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  std::ifstream in(fmt::format("/proc/{}/statm", process));
  if (!(in >> size >> resident >> shared) || resident < shared) return 0;
  return (resident - shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::uint64_t private_memory(pid_t process) {
  std::uint64_t bytes = 0;
  for (pid_t one : process_tree(process)) bytes += anonymous_bytes(one);
  return bytes;
}

MachineMemory machine_memory() {
  MachineMemory out = read_meminfo();
  static const ControlGroups groups;
  for (const ControlGroups::Memory& group : groups.memory()) {
    if (group.limit < out.total) out.total = group.limit;
    out.available = std::min(out.available, group.limit - std::min(group.limit, group.used));
  }
  return out;
}

}  // namespace troupe
