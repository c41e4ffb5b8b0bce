// The node's cache of virtual environments, which troupe_requirements.py fills for tasks and for workers.
//
// Thread: any that may block.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace troupe {

// Creates the cache in the owner's directory, or in $TROUPE_HOME if that is empty, and returns its path.
Result<std::string> environment_cache(const std::string& owner_directory);

// Returns the command that runs troupe_requirements.py. The caller appends its arguments.
std::vector<std::string> requirements_command(const std::string& interpreter);

// Returns the text of troupe_requirements.py.
std::string requirements_module();

// Returns the virtual environment for the requirements that `environment` describes (description.h), after
// installing them if the cache lacks them. The error has pip's last messages.
Result<std::string> install_packages(std::vector<std::string> environment,
                                     const std::function<bool()>& is_canceled);

// Returns whether the path is a virtual environment whose installation has finished.
bool has_packages(const std::string& path);

}  // namespace troupe
