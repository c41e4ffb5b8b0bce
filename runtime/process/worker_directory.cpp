#include "runtime/process/worker_directory.h"

#include <filesystem>

namespace troupe {
namespace {

// Runs before the program's global constructors, which may also change the directory.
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
