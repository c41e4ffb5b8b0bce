#include "runtime/process/worker_directory.h"

#include <filesystem>

namespace troupe {
namespace {

// Before the program's own global objects, which may change it too.
[[gnu::constructor(101)]] void note_first_directory() {
  std::error_code gone;
  worker_directory() = std::filesystem::current_path(gone).string();
}

}  // namespace

std::string& worker_directory() {
  static std::string directory;
  return directory;
}

}  // namespace troupe
