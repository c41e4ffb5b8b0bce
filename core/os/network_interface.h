// Finds the network interface that NCCL and Gloo should use. Thread-safe. It may block on a name lookup.
#pragma once

#include <string>

namespace troupe {

// Returns the name of the interface that has the host's address, or an empty string if there is none.
std::string interface_of_host(const std::string& host);

}  // namespace troupe
