#include "actors/support/directories/temporary.h"

#include <fmt/core.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "troupe/errors.h"

namespace troupe::directories {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kPrefix = "troupe-files-";  // The process id follows.

void remove_abandoned(const fs::path& in) {
  std::error_code none;
  for (fs::directory_iterator at(in, none), end; !none && at != end; at.increment(none)) {
    std::string name = at->path().filename().string();
    if (name.compare(0, kPrefix.size(), kPrefix) != 0) continue;
    int pid = std::atoi(name.c_str() + kPrefix.size());
    std::error_code gone;
    if (pid > 0 && ::kill(pid, 0) != 0 && errno == ESRCH) fs::remove_all(at->path(), gone);
  }
}

}  // namespace

TemporaryDirectory::TemporaryDirectory() {
  fs::path above = fs::temp_directory_path();
  remove_abandoned(above);
  path_ = (above / (std::string(kPrefix) + std::to_string(::getpid()) + "-XXXXXX")).string();
  if (::mkdtemp(path_.data()) == nullptr)
    throw_failure(system_error(errno, fmt::format("cannot create the directory {}", path_)));
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code none;
  fs::remove_all(path_, none);
}

}  // namespace troupe::directories
