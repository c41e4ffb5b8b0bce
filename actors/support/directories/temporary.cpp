#include "actors/support/directories/temporary.h"

#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "core/config/written_files.h"
#include "troupe/errors.h"

namespace troupe::directories {

namespace fs = std::filesystem;

TemporaryDirectory::TemporaryDirectory() {
  retire_abandoned_directories();
  path_ = fs::temp_directory_path() / fmt::format("{}{}-XXXXXX", kTemporaryDirectoryPrefix, ::getpid());
  if (::mkdtemp(path_.data()) == nullptr)
    throw_failure(system_error(errno, fmt::format("cannot create the directory {}", path_)));
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code none;
  if (auto written = list_written_files(path_); written && written->empty()) fs::remove_all(path_, none);
}

}  // namespace troupe::directories
