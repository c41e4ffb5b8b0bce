// Finds the device files of the GPUs that a user's job must not open. Any thread may call it.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "runtime/agent/visible_gpus.h"

namespace troupe {

struct GpuAccess {
  std::vector<dev_t> denied;
  // CUDA numbers only the GPUs that a process can open, so this names the allowed ones by their UUIDs.
  std::string visible;
  // The same GPUs as CUDA numbers them while `denied` is in force: "0,1". Some programs accept only numbers.
  std::string numbers = {};
};

// `visible` is the job's CUDA_VISIBLE_DEVICES. If it has an entry that is not a whole GPU of this machine,
// nothing is denied. `usable` has the UUIDs that NVML lists, unless it is empty; in a container, /proc also
// has the others. `root` stands for "/" in tests.
GpuAccess plan_gpu_access(const std::string& visible, const std::vector<std::string>& usable = gpu_uuids(),
                          const std::string& root = "");

}  // namespace troupe
