// Reads a GPU's utilization through NVML, which is loaded on first use. Thread: any that may block.
#pragma once

#include <cstdint>
#include <optional>

namespace troupe {

struct GpuUse {
  double busy = 0;                    // The recent utilization, from 0 to 1.
  std::uint64_t used = 0, total = 0;  // bytes
};

// Returns nothing without NVML, or if NVML does not report on the slot, as for a MIG instance.
std::optional<GpuUse> gpu_use(unsigned slot);

}  // namespace troupe
