// A node starts a shipped program with more directories in LD_LIBRARY_PATH. The loader reads the variable
// only once, so a worker restores it for the programs that its actors start.
#pragma once

#include <string>
#include <vector>

namespace troupe {

// Puts `directories`, a list with colons, before the LD_LIBRARY_PATH in `environment`. Pure.
void prepend_library_path(std::vector<std::string>& environment, const std::string& directories);

// Reverts that change in this process. Call it before any other thread starts.
void restore_library_path();

}  // namespace troupe
