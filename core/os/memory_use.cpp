#include "core/os/memory_use.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "core/os/control_group.h"

namespace troupe {
namespace {

constexpr std::size_t kMostChildren = 256;

std::uint64_t pages_of(const std::string& folder) {
  std::uint64_t size = 0, resident = 0, shared = 0;
  std::ifstream in(folder + "/statm");
  in >> size >> resident >> shared;
  return in && resident > shared ? resident - shared : 0;
}

void add_children(const std::string& folder, std::vector<pid_t>& to) {
  std::error_code bad;
  for (std::filesystem::directory_iterator at(folder + "/task", bad), end; !bad && at != end;
       at.increment(bad)) {
    std::ifstream in(at->path().string() + "/children");
    for (pid_t child = 0; to.size() < kMostChildren && in >> child;) to.push_back(child);
  }
}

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
  std::vector<pid_t> tree{process};
  for (std::size_t i = 0; i < tree.size(); ++i) add_children("/proc/" + std::to_string(tree[i]), tree);
  return tree;
}

std::uint64_t private_memory(pid_t process) {
  static const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  std::uint64_t pages = 0;
  for (pid_t one : process_tree(process)) pages += pages_of("/proc/" + std::to_string(one));
  return pages * page;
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
