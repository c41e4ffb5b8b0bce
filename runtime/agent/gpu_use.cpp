#include "runtime/agent/gpu_use.h"

#include <cctype>
#include <cstdlib>

#include "runtime/agent/machine.h"
#include "runtime/agent/nvml.h"

namespace troupe {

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
