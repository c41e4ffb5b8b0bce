// What this machine has. Any thread.
#pragma once

#include <string>
#include <vector>

#include "core/base/resources.h"

namespace troupe {

// "cpu": those this process may run on, or what its control groups grant if that is less; "memory": bytes of
// RAM, or their limit; "gpu": cards and MIG instances, as far as CUDA_VISIBLE_DEVICES names them.
Resources detect_resources();

// CUDA_VISIBLE_DEVICES for a process that holds these GPU slots, given this process's own value of it (null:
// unset).
std::string devices_of(const std::vector<unsigned>& slots, const char* visible);

}  // namespace troupe
