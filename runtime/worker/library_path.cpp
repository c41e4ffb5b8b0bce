#include "runtime/worker/library_path.h"

#include <cstdlib>

namespace troupe {
namespace {

constexpr const char* kLibraryPath = "LD_LIBRARY_PATH";
constexpr const char* kDriversLibraryPath = "TROUPE_DRIVER_LIBRARY_PATH";

}  // namespace

void prepend_library_path(std::vector<std::string>& environment, const std::string& directories) {
  if (directories.empty()) return;
  std::string prefix = std::string(kLibraryPath) + "=";
  std::string original;
  std::erase_if(environment, [&](const std::string& entry) {
    if (!entry.starts_with(prefix)) return false;
    original = entry.substr(prefix.size());
    return true;
  });
  environment.push_back(prefix + directories + (original.empty() ? "" : ":") + original);
  environment.push_back(std::string(kDriversLibraryPath) + "=" + original);
}

void restore_library_path() {
  const char* original = std::getenv(kDriversLibraryPath);
  if (original == nullptr) return;
  if (*original == 0)
    ::unsetenv(kLibraryPath);
  else
    ::setenv(kLibraryPath, original, 1);
  ::unsetenv(kDriversLibraryPath);
}

}  // namespace troupe
