// The variables that an actor or a function has in addition to those of its program. A list has entries of
// the form NAME=value, is sorted, and has each name once. Thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe {

// These two concern only the start of a worker, so its children do not inherit them.
inline constexpr const char* kDevicesVariable = "CUDA_VISIBLE_DEVICES";
inline constexpr const char* kPreloadVariable = "TROUPE_PRELOAD";  // See templates.h.

// Fails with invalid_argument for a malformed variable, and for one that the node sets. No error of this file
// contains a value, which may be a secret.
Result<void> check_variable(std::string_view name, std::string_view value);

// Adds or replaces a variable. Fails like check_variable(), and if the list would exceed 32 KiB.
Result<void> set_actor_variable(std::vector<std::string>& variables, std::string_view name,
                                std::string_view value);

// Records the variables of this worker's actor.
void set_own_variables(std::vector<std::string> variables);
// Returns the variables of a child of this process: those of this worker's actor, overlaid with `more`. Fails
// if they exceed 32 KiB.
Result<std::vector<std::string>> variables_of_child(const std::vector<std::string>& more);
// Returns whether this worker's actor has all of them.
bool has_own_variables(const std::vector<std::string>& variables);

}  // namespace troupe
