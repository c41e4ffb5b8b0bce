// Finds the Python environments that a process may use. Nothing is run. Thread-safe.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace troupe {

// A node agent gives its workers the first of its own interpreters in this variable.
inline constexpr const char* kNodePythonVariable = "TROUPE_NODE_PYTHON";

// Returns the site-packages directory that contains a file, or an empty path.
std::filesystem::path package_directory_of(const std::filesystem::path& file);

// Returns the paths of those interpreters that exist on this machine, in this order: TROUPE_PYTHON, the
// node's, that of the environment in which pip has installed this executable, and python3 in the PATH.
std::vector<std::string> python_interpreters();

}  // namespace troupe
