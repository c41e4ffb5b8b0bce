#include "runtime/agent/gpu_use.h"

#include <dlfcn.h>

#include <cctype>
#include <cstdlib>

#include "runtime/agent/machine.h"

namespace troupe {
namespace {

// Its header comes with the CUDA toolkit only. Each function returns 0 when it has succeeded.
template <class... Arguments>
bool nvml(const char* name, Arguments... arguments) {
  static void* const library = ::dlopen("libnvidia-ml.so.1", RTLD_NOW);
  void* function = library != nullptr ? ::dlsym(library, name) : nullptr;
  return function != nullptr && reinterpret_cast<int (*)(Arguments...)>(function)(arguments...) == 0;
}

}  // namespace

std::optional<GpuUse> gpu_use(unsigned slot) {
  static const bool is_there = nvml("nvmlInit_v2");
  if (!is_there) return {};
  std::string name = devices_of({slot}, std::getenv("CUDA_VISIBLE_DEVICES"));
  void* device = nullptr;
  bool is_found =
      std::isdigit(static_cast<unsigned char>(name[0])) != 0
          ? nvml("nvmlDeviceGetHandleByIndex_v2", static_cast<unsigned>(std::atoi(name.c_str())), &device)
          : nvml("nvmlDeviceGetHandleByUUID", name.c_str(), &device);
  unsigned percent[2] = {};          // nvmlUtilization_t: gpu, memory
  unsigned long long bytes[3] = {};  // nvmlMemory_t: total, free, used
  if (!is_found || !nvml("nvmlDeviceGetUtilizationRates", device, percent) ||
      !nvml("nvmlDeviceGetMemoryInfo", device, bytes))
    return {};
  return GpuUse{percent[0] / 100.0, bytes[2], bytes[0]};
}

}  // namespace troupe
