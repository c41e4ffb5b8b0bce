#include "runtime/process/worker_directory.h"

#include <filesystem>

namespace troupe {
namespace {

// Before the program's own global objects, which may change it too.
[[gnu::constructor(101)]] void note_first_folder() {
  std::error_code gone;
  workers_folder() = std::filesystem::current_path(gone).string();
}

}  // namespace

std::string& workers_folder() {
  static std::string folder;
  return folder;
}

}  // namespace troupe
