#include <filesystem>

#include "core/os/process.h"
#include "core/programs/loader.h"
#include "core/programs/manifest.h"
#include "troupe/program.h"

namespace troupe {

std::vector<std::string> private_libraries_of(const std::string& executable) {
  auto report = ask_loader(executable, overlay_environment({}, {"LD_PRELOAD"}), "");
  if (!report) return {};
  std::vector<std::string> libraries;
  for (const auto& [name, found] : report->found) {
    if (is_host_library(name)) continue;
    std::error_code ignored;
    std::filesystem::path directory = std::filesystem::absolute(found, ignored).parent_path();
    std::string path = std::filesystem::weakly_canonical(directory, ignored) / name;
    if (!is_system_library(path)) libraries.push_back(path);
  }
  return libraries;
}

}  // namespace troupe
