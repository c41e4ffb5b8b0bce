// Loads NVIDIA's management library (NVML), if it is installed. Thread-safe.
#pragma once

#include <dlfcn.h>

namespace troupe {

inline constexpr int kNvmlFunctionNotFound = 13, kNvmlGpuIsLost = 15;

// NVML's header is only in the CUDA toolkit. Each function returns 0 on success.
template <class... Arguments>
int nvml_status(const char* name, Arguments... arguments) {
  static void* const library = ::dlopen("libnvidia-ml.so.1", RTLD_NOW);
  void* function = library != nullptr ? ::dlsym(library, name) : nullptr;
  return function != nullptr ? reinterpret_cast<int (*)(Arguments...)>(function)(arguments...)
                             : kNvmlFunctionNotFound;
}

template <class... Arguments>
bool nvml(const char* name, Arguments... arguments) {
  return nvml_status(name, arguments...) == 0;
}

// Finds the device in one of the node's GPU slots, and returns NVML's status.
int find_nvml_device(unsigned slot, void*& device);

}  // namespace troupe
