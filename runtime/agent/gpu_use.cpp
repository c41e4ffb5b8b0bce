#include "runtime/agent/gpu_use.h"

#include <map>
#include <mutex>

#include "runtime/agent/nvml.h"

namespace troupe {
namespace {

constexpr std::chrono::minutes kGpuReadingLifetime(2);

struct GpuReadings {
  std::mutex mutex;
  std::map<unsigned, std::pair<std::chrono::steady_clock::time_point, GpuUse>> latest;
};

GpuReadings& gpu_readings() {
  static auto* readings = new GpuReadings;  // Threads may use it while the process exits.
  return *readings;
}

}  // namespace

std::optional<GpuUse> gpu_use(unsigned slot) {
  void* device = nullptr;
  bool is_found = find_nvml_device(slot, device) == 0;
  unsigned percent[2] = {};          // nvmlUtilization_t: gpu, memory
  unsigned long long bytes[3] = {};  // nvmlMemory_t: total, free, used
  if (!is_found || !nvml("nvmlDeviceGetUtilizationRates", device, percent) ||
      !nvml("nvmlDeviceGetMemoryInfo", device, bytes))
    return {};
  GpuUse use{percent[0] / 100.0, bytes[2], bytes[0]};
  std::lock_guard lock(gpu_readings().mutex);
  gpu_readings().latest[slot] = {std::chrono::steady_clock::now(), use};
  return use;
}

std::optional<GpuUse> recent_gpu_use(unsigned slot, std::chrono::steady_clock::time_point since) {
  std::lock_guard lock(gpu_readings().mutex);
  auto found = gpu_readings().latest.find(slot);
  if (found == gpu_readings().latest.end()) return std::nullopt;
  const auto& [time, use] = found->second;
  if (time < since || std::chrono::steady_clock::now() - time > kGpuReadingLifetime) return std::nullopt;
  return use;
}

}  // namespace troupe
