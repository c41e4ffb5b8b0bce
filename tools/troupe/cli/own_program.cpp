#include "tools/troupe/cli/own_program.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "tools/troupe/command.h"

namespace troupe::tools {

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
  arguments.insert(arguments.begin(), own_executable());
  replace_process(std::move(arguments));
}

}  // namespace troupe::tools
