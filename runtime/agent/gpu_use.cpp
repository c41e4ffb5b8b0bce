#include "runtime/agent/gpu_use.h"

#include "runtime/agent/nvml.h"

namespace troupe {

std::optional<GpuUse> gpu_use(unsigned slot) {
  void* device = nullptr;
  bool is_found = find_nvml_device(slot, device) == 0;
  unsigned percent[2] = {};          // nvmlUtilization_t: gpu, memory
  unsigned long long bytes[3] = {};  // nvmlMemory_t: total, free, used
  if (!is_found || !nvml("nvmlDeviceGetUtilizationRates", device, percent) ||
      !nvml("nvmlDeviceGetMemoryInfo", device, bytes))
    return {};
  return GpuUse{percent[0] / 100.0, bytes[2], bytes[0]};
}

}  // namespace troupe
