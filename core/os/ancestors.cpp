#include "core/os/ancestors.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>

namespace troupe {
namespace {

constexpr std::size_t kMaxAncestors = 32;

// Returns 0 if the process is gone.
int number_in_status(pid_t process, std::string_view field) {
  std::ifstream status(fmt::format("/proc/{}/status", process));
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(field))
      return static_cast<int>(std::strtol(line.c_str() + field.size(), nullptr, 10));
  return 0;
}

}  // namespace

std::vector<pid_t> ancestors_of_this_process() {
  std::vector<pid_t> ancestors;
  for (pid_t next = ::getppid(); next > 1 && ancestors.size() < kMaxAncestors;
       next = number_in_status(next, "PPid:"))
    ancestors.push_back(next);
  return ancestors;
}

bool only_waits_for_its_child(pid_t process) {
  std::string kernel_function;
  std::ifstream(fmt::format("/proc/{}/wchan", process)) >> kernel_function;
  std::ifstream children(fmt::format("/proc/{0}/task/{0}/children", process));
  std::size_t child_count = 0;
  for (pid_t child = 0; children >> child;) ++child_count;
  return (kernel_function == "do_wait" || kernel_function.ends_with("pipe_read")) && child_count == 1 &&
         number_in_status(process, "Threads:") == 1;
}

std::vector<std::string> initial_environment_of(pid_t process) {
  std::ifstream file(fmt::format("/proc/{}/environ", process));
  std::vector<std::string> entries;
  for (std::string entry; std::getline(file, entry, '\0');) entries.push_back(std::move(entry));
  return entries;
}

}  // namespace troupe
