// Recognizes the jobs of Troupe's own services: the serving controller, its gateways and their replicas. They
// inherit nothing from the command that has started them, and run the `troupe` that their node has installed.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "core/os/process.h"

namespace troupe {

// A driver passes the attributes of its process to its workers in this variable. A service leaves it empty.
inline constexpr const char* kAttributesVariable = "TROUPE_HERITAGE";

inline bool is_shared_service(const std::vector<std::string>& job_environment) {
  return find_variable(job_environment, kAttributesVariable) == "";
}

}  // namespace troupe
