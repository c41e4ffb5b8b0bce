// Finds the device files of the GPUs that a user's job must not open. Any thread may call it.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

namespace troupe {

struct GpuAccess {
  std::vector<dev_t> denied;
  // CUDA numbers only the GPUs that a process can open, so this names the allowed ones by their UUIDs.
  std::string visible;
};

// `visible` is the job's CUDA_VISIBLE_DEVICES. If it has an entry that is not a whole GPU of this machine,
// nothing is denied. `root` stands for "/" in tests.
GpuAccess plan_gpu_access(const std::string& visible, const std::string& root = "");

}  // namespace troupe
