// Finds NVIDIA's shared libraries: in this process, in a toolkit, or in the wheels that PyTorch depends on.
// Thread-safe.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

// Returns the paths of the loaded copies of a library. `name` is "libnccl", for example.
std::vector<std::string> loaded_copies(std::string_view name);

// Returns the path of the library that contains an address.
std::string library_of(const void* address);

// Returns the arguments for dlopen() to try, in this order:
// 1. the wheels that are installed next to a loaded libtorch or CUDA runtime;
// 2. unless LD_LIBRARY_PATH has the file, the wheels of the PyTorch in the current Python environment;
// 3. `file` itself, which searches LD_LIBRARY_PATH and the system's directories;
// 4. NCCL_HOME, CUDA_HOME and /usr/local/cuda;
// 5. the other wheels of the current Python environment.
std::vector<std::string> library_candidates(const std::string& file);

// Some releases of NVRTC do not search their own directory for their builtins. Python's `import torch` loads
// those in advance, and so does this function if the process has NVRTC.
void preload_nvrtc_builtins();

// Describes the locations that library_candidates() covers, for error messages.
inline constexpr const char* kLibraryLocations =
    "LD_LIBRARY_PATH, the system's library directories, CUDA_HOME and the current Python environment";

}  // namespace troupe
