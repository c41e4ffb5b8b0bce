// Reads a GPU's utilization through NVML, which is loaded on first use. Thread: any that may block.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace troupe {

struct GpuUse {
  double busy = 0;                    // The recent utilization, from 0 to 1.
  std::uint64_t used = 0, total = 0;  // bytes
};

// Returns nothing without NVML, or if NVML does not report on the slot, as for a MIG instance.
std::optional<GpuUse> gpu_use(unsigned slot);
// Returns the latest result of gpu_use(), unless it is older than `since` or out of date. It never waits for
// NVML, which can hang when a GPU fails.
std::optional<GpuUse> recent_gpu_use(unsigned slot, std::chrono::steady_clock::time_point since);

}  // namespace troupe
