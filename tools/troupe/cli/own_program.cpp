#include "tools/troupe/cli/own_program.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "tools/troupe/command.h"

namespace troupe::tools {

std::string own_program() { return std::filesystem::read_symlink("/proc/self/exe"); }

void replace_process(std::vector<std::string> command) {
  std::vector<char*> pointers;
  pointers.reserve(command.size() + 1);
  for (std::string& word : command) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  std::fflush(nullptr);
  ::execv(pointers.front(), pointers.data());
  throw Failed("cannot run " + command.front() + ": " + std::strerror(errno));
}

void restart_with(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), own_program());
  replace_process(std::move(arguments));
}

}  // namespace troupe::tools
