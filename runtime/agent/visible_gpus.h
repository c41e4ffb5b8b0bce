// Lists the GPUs that a node can offer. Each MIG instance counts as a GPU, and its card does not.
// Thread-safe.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace troupe {

// Returns the GPUs' names for CUDA_VISIBLE_DEVICES. `listed` is this process's own value, if it is set. As in
// CUDA, that list ends before the first entry that names no GPU.
std::vector<std::string> visible_gpus(const std::optional<std::vector<std::string>>& listed);

std::vector<std::string> gpu_uuids();  // Of the cards that NVML lists.
// Returns the UUID of the GPU in this process's CUDA_VISIBLE_DEVICES, or "" unless that is one whole card.
std::string own_gpu_uuid();
bool has_mig();  // Returns whether any card of this machine has MIG instances.

}  // namespace troupe
