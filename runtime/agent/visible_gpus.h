// The GPUs that a node may hand out. A card that is cut into MIG instances is none; each instance is one.
// Any thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace troupe {

// Their names for CUDA_VISIBLE_DEVICES, given the entries of this process's own (none: unset). As for CUDA,
// that list ends before the first entry that names no GPU.
std::vector<std::string> visible_gpus(const std::optional<std::vector<std::string>>& listed);

bool has_mig();  // some card of this machine is cut

}  // namespace troupe
