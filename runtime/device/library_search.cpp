#include "runtime/device/library_search.h"

#include <dlfcn.h>
#include <link.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "core/os/process.h"
#include "core/programs/library_parts.h"
#include "core/programs/python_interpreters.h"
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
  for (const fs::path python : python_interpreters()) prefixes.push_back(python.parent_path().parent_path());
  for (const fs::path& home : paths_in_variable("HOME")) prefixes.push_back(home / ".local");
  prefixes.emplace_back("/usr/local");
  return prefixes;
}

std::vector<fs::path> python_package_directories() {
  std::vector<fs::path> directories = paths_in_variable("PYTHONPATH");
  // This code is in the command or in the extension module, whose environment need not be activated.
  for (const std::string& own : {own_executable(), library_of(reinterpret_cast<void*>(&library_of))}) {
    if (fs::path packages = package_directory_of(own); packages.is_absolute())
      directories.push_back(packages);
  }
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

bool is_in_library_path(const std::string& file) {
  return std::ranges::any_of(
      text::split(environment_value("LD_LIBRARY_PATH"), ':'),
      [&](const fs::path& directory) { return ::access((directory / file).c_str(), R_OK) == 0; });
}

// PyTorch for another major version of CUDA than the loaded runtime's is of no use to this process.
bool has_usable_torch(const fs::path& packages) {
  if (::access((packages / "torch/lib/libtorch_cuda.so").c_str(), R_OK) != 0) return false;
  return std::ranges::all_of(loaded_copies("libcudart"), [&](const fs::path& runtime) {
    std::vector<std::string> same_version;
    add_wheels(same_version, packages, runtime.filename());
    return !same_version.empty();
  });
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
  std::vector<fs::path> package_directories = python_package_directories();
  // A later `import torch` would bind to the system's copy, which is often too old for it.
  if (!is_in_library_path(file)) {
    for (const fs::path& packages : package_directories) {
      if (has_usable_torch(packages)) add_wheels(candidates, packages, file);
    }
  }
  candidates.push_back(file);
  for (const char* variable : {"NCCL_HOME", "CUDA_HOME"}) {
    for (const fs::path& home : paths_in_variable(variable)) {
      add_if_present(candidates, home / "lib64" / file);
      add_if_present(candidates, home / "lib" / file);
    }
  }
  add_if_present(candidates, fs::path("/usr/local/cuda/lib64") / file);
  for (const fs::path& packages : package_directories) add_wheels(candidates, packages, file);
  return candidates;
}

}  // namespace troupe
