// Workers are children of their node agent, but adopt these attributes from their driver: the umask, the nice
// level, the limits of the stack and core files, and which signals are not ignored. They are passed in the
// job's environment, with a hash of the driver's seeds (entropy.h). Values beyond the node's own limits are
// skipped.
#pragma once

#include <string>

#include "core/cluster/shared_service.h"

namespace troupe {

inline constexpr const char* kCalledAs = "TROUPE_CALLED_AS=";  // The driver's argv[0], for the agent.

std::string own_attributes();  // Thread-safe.
void adopt_attributes();       // Reads the environment. Call it before starting threads.

}  // namespace troupe
