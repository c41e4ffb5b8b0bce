// How busy a GPU is, by NVML, which is opened when it is first needed. Thread: one that may block.
#pragma once

#include <cstdint>
#include <optional>

namespace troupe {

struct GpuUse {
  double busy = 0;                    // 0 to 1, lately
  std::uint64_t used = 0, total = 0;  // bytes
};

// Of one of the node's slots; none: there is no NVML, or it does not say (an instance of MIG).
std::optional<GpuUse> gpu_use(unsigned slot);

}  // namespace troupe
