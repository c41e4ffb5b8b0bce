// Tests whether TCP connections between nodes can be established. No data is exchanged. Thread-safe.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "core/os/fd.h"

namespace troupe::tools {

// Returns the port. Throws std::runtime_error.
int listen_on_any_port(const std::string& host, UniqueFd& listener);

// Connects to all hosts and ports at once, for at most 5 s. Returns an error for each, which is empty on
// success.
std::vector<std::string> connection_errors(const std::vector<std::pair<std::string, int>>& targets);

}  // namespace troupe::tools
