#include "runtime/worker/strays.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <fstream>
#include <iterator>
#include <string>

#include "core/os/process_tree.h"

namespace troupe::zygote {
namespace {

std::vector<pid_t> own_children() {
  std::ifstream list("/proc/thread-self/children");
  if (!list) return children_of_this_process();
  return {std::istream_iterator<pid_t>(list), std::istream_iterator<pid_t>()};
}

bool was_started_with(pid_t pid, const std::string& variable) {
  std::ifstream environment(fmt::format("/proc/{}/environ", pid));
  for (std::string entry; std::getline(environment, entry, '\0');) {
    if (entry == variable) return true;
  }
  return false;
}

}  // namespace

void kill_descendants(pid_t worker) {
  ::kill(worker, SIGSTOP);  // It must neither start more processes nor react to their end.
  for (pid_t pid : list_descendants({worker})) ::kill(pid, SIGKILL);
}

void kill_strays(std::uint64_t process, const std::vector<pid_t>& workers) {
  const std::string variable = fmt::format("TROUPE_PROCESS={}", process);
  for (pid_t child : own_children()) {
    if (std::ranges::find(workers, child) != workers.end() || !was_started_with(child, variable)) continue;
    kill_descendants(child);
    ::kill(child, SIGKILL);
  }
}

}  // namespace troupe::zygote
