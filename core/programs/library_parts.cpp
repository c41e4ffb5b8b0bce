#include "core/programs/library_parts.h"

#include <fnmatch.h>

#include <algorithm>
#include <array>
#include <filesystem>

namespace troupe {
namespace {

struct Part {
  const char* library;
  const char* directory;  // Relative to that of the library.
  const char* pattern;    // It matches the soname, and not the other links to the file.
};

constexpr std::array kParts = {
    Part{"libcudnn.so.*", ".", "libcudnn_*.so.+([0-9])"},
    Part{"libnvrtc.so.*", ".", "libnvrtc-builtins.so.+([0-9]).+([0-9])"},
    Part{"libtorch_cuda.so", ".", "lib@(torch_cuda_linalg|caffe2_nvrtc).so"},
    Part{"libcufft.so.*", ".", "libnvJitLink.so.+([0-9])"},
    // libtorch_cuda_linalg.so needs cuSOLVER. CUDA 12 has a wheel for each library.
    Part{"libcusparse.so.*", ".", "libcusolver.so.+([0-9])"},
    Part{"libcusparse.so.*", "../../cusolver/lib", "libcusolver.so.+([0-9])"},
};

bool matches(const char* pattern, const std::filesystem::path& file) {
  return ::fnmatch(pattern, file.filename().c_str(), FNM_EXTMATCH) == 0;
}

}  // namespace

bool is_part_of_library(const std::string& part, const std::string& library) {
  return std::ranges::any_of(kParts, [&](const Part& known) {
    return matches(known.library, library) && matches(known.pattern, part);
  });
}

std::vector<std::string> parts_of_library(const std::string& path) {
  namespace fs = std::filesystem;
  std::vector<std::string> parts;
  for (const Part& part : kParts) {
    if (!matches(part.library, path)) continue;
    std::error_code error;
    fs::path directory = fs::canonical(fs::path(path).replace_filename(part.directory), error);
    for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
      if (matches(part.pattern, at->path())) parts.push_back(at->path());
    }
  }
  std::ranges::sort(parts);
  return parts;
}

}  // namespace troupe
