// Denies a cgroup of version 2 the use of character devices, with a BPF program. Any thread may call it.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe {

bool can_filter_devices();
// Replaces the group's previous filter. Files that are already open stay usable.
Result<void> filter_devices(const std::string& cgroup, const std::vector<dev_t>& denied);

}  // namespace troupe
