#include "core/os/cpu_use.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

namespace troupe {

// These are the fields 14 to 17 of proc_pid_stat(5).
double cpu_seconds_of(const std::vector<pid_t>& processes) {
  double ticks = 0;
  for (pid_t process : processes) {
    std::string line, word;
    std::getline(std::ifstream("/proc/" + std::to_string(process) + "/stat"), line);
    std::istringstream in(line.substr(line.rfind(')') + 1));
    for (int field = 3; field <= 17 && in >> word; ++field)
      ticks += field >= 14 ? std::strtod(word.c_str(), nullptr) : 0;
  }
  return ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

}  // namespace troupe
