// Decides from CUDA_VISIBLE_DEVICES whether another process of this machine can use one of this process's
// GPUs. Thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

// Returns this process's CUDA_VISIBLE_DEVICES, or "all" if it is not set.
std::string visible_devices();

// `own` and `other` are values of visible_devices(). `index` and `identity` name a GPU of the `own` process.
// Returns false if the lists name GPUs in ways that cannot be compared.
bool is_visible_to(std::string_view other, std::string_view own, int index, std::string_view identity);

}  // namespace troupe
