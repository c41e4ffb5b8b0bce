#include "tools/troupe/cli/own_program.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "tools/troupe/command.h"

namespace troupe::tools {

std::string own_program() { return std::filesystem::read_symlink("/proc/self/exe"); }

void restart_with(std::vector<std::string> arguments) {
  std::string program = own_program();
  std::vector<char*> pointers = {program.data()};
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  std::fflush(nullptr);
  ::execv(program.c_str(), pointers.data());
  throw Failed("cannot run " + program + ": " + std::strerror(errno));
}

}  // namespace troupe::tools
