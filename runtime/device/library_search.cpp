#include "runtime/device/library_search.h"

#include <dlfcn.h>
#include <link.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "core/os/process.h"
#include "core/programs/library_parts.h"
#include "core/text/strings.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

std::vector<fs::path> paths_in_variable(const char* name) {
  std::vector<fs::path> paths;
  for (const std::string& entry : text::split(environment_value(name), ':')) {
    if (entry.starts_with('/')) paths.emplace_back(entry);
  }
  return paths;
}

std::vector<fs::path> sorted_children(const fs::path& directory) {
  std::vector<fs::path> children;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    children.push_back(at->path());
  std::sort(children.begin(), children.end());
  return children;
}

std::vector<fs::path> python_prefixes() {
  std::vector<fs::path> prefixes = paths_in_variable("VIRTUAL_ENV");
  for (fs::path& prefix : paths_in_variable("CONDA_PREFIX")) prefixes.push_back(std::move(prefix));
  for (const fs::path& directory : paths_in_variable("PATH")) {
    if (::access((directory / "python3").c_str(), X_OK) != 0) continue;
    prefixes.push_back((directory / "..").lexically_normal());
    break;
  }
  for (const fs::path& home : paths_in_variable("HOME")) prefixes.push_back(home / ".local");
  prefixes.emplace_back("/usr/local");
  return prefixes;
}

std::vector<fs::path> python_package_directories() {
  std::vector<fs::path> directories = paths_in_variable("PYTHONPATH");
  for (const fs::path& prefix : python_prefixes()) {
    for (const fs::path& python : sorted_children(prefix / "lib")) {
      if (!python.filename().string().starts_with("python3")) continue;
      directories.push_back(python / "site-packages");
      directories.push_back(python / "dist-packages");
    }
  }
  return directories;
}

void add_if_present(std::vector<std::string>& candidates, const fs::path& path) {
  if (::access(path.c_str(), R_OK) == 0) candidates.push_back(path);
}

// NVIDIA's wheels install their libraries in nvidia/<component>/lib.
void add_wheels(std::vector<std::string>& candidates, const fs::path& packages, const std::string& file) {
  for (const fs::path& component : sorted_children(packages / "nvidia"))
    add_if_present(candidates, component / "lib" / file);
}

}  // namespace

std::vector<std::string> loaded_copies(std::string_view name) {
  struct Search {
    std::string_view name;
    std::vector<std::string> paths;
  } search{name, {}};
  ::dl_iterate_phdr(
      [](dl_phdr_info* library, std::size_t, void* context) {
        auto& [wanted, paths] = *static_cast<Search*>(context);
        std::string file = fs::path(library->dlpi_name).filename();
        if (!file.starts_with(wanted)) return 0;
        // Wheels that bundle a library add a hash, as in libcudart-9335f6a2.so.12. libnccl-net.so is a
        // plugin.
        std::string_view rest = std::string_view(file).substr(wanted.size());
        constexpr std::size_t kHashEnd = 9;
        if (rest.starts_with('-') && rest.find_first_not_of("0123456789abcdef", 1) == kHashEnd)
          rest.remove_prefix(kHashEnd);
        if (rest.starts_with(".so")) paths.emplace_back(library->dlpi_name);
        return 0;
      },
      &search);
  return search.paths;
}

std::string library_of(const void* address) {
  Dl_info info{};
  return ::dladdr(address, &info) != 0 && info.dli_fname != nullptr ? info.dli_fname : "";
}

void preload_nvrtc_builtins() {
  for (const std::string& nvrtc : loaded_copies("libnvrtc")) {
    for (const std::string& part : parts_of_library(nvrtc)) ::dlopen(part.c_str(), RTLD_LAZY);
  }
}

std::vector<std::string> library_candidates(const std::string& file) {
  std::vector<std::string> candidates;
  for (const fs::path torch : loaded_copies("libtorch_cuda"))  // <packages>/torch/lib/libtorch_cuda.so
    add_wheels(candidates, (torch / "../../..").lexically_normal(), file);
  for (const fs::path runtime : loaded_copies("libcudart"))  // <packages>/nvidia/<component>/lib/libcudart.so
    add_wheels(candidates, (runtime / "../../../..").lexically_normal(), file);
  candidates.push_back(file);
  for (const char* variable : {"NCCL_HOME", "CUDA_HOME"}) {
    for (const fs::path& home : paths_in_variable(variable)) {
      add_if_present(candidates, home / "lib64" / file);
      add_if_present(candidates, home / "lib" / file);
    }
  }
  add_if_present(candidates, fs::path("/usr/local/cuda/lib64") / file);
  for (const fs::path& packages : python_package_directories()) add_wheels(candidates, packages, file);
  return candidates;
}

}  // namespace troupe
