// NVIDIA's management library, where this machine has it. Any thread.
#pragma once

#include <dlfcn.h>

namespace troupe {

// Its header comes with the CUDA toolkit only. Each function returns 0 when it has succeeded.
template <class... Arguments>
bool nvml(const char* name, Arguments... arguments) {
  static void* const library = ::dlopen("libnvidia-ml.so.1", RTLD_NOW);
  void* function = library != nullptr ? ::dlsym(library, name) : nullptr;
  return function != nullptr && reinterpret_cast<int (*)(Arguments...)>(function)(arguments...) == 0;
}

}  // namespace troupe
