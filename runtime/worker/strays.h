// Kills the processes that a worker has started outside of its process group. For the zygote, which has one
// thread and is a subreaper.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace troupe::zygote {

// Call it while the worker is alive.
void kill_descendants(pid_t worker);
// Kills the orphans that have the worker's TROUPE_PROCESS, and their descendants. It skips `workers`.
void kill_strays(std::uint64_t process, const std::vector<pid_t>& workers);

}  // namespace troupe::zygote
