// Reads and sets NCCL's environment variables.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace troupe {

// Returns NCCL_SOCKET_IFNAME from the environment or from NCCL's configuration files.
std::optional<std::string> configured_nccl_interface();

// Returns it from the configuration files of a process with this environment.
std::optional<std::string> nccl_interface_in_files(const std::vector<std::string>& environment);

// Sets NCCL_SOCKET_IFNAME to the interface that has the host's address, unless the environment or one of
// NCCL's configuration files sets it. Only the first call has an effect. Thread-safe.
void choose_nccl_interface(const std::string& host);

// Sets NCCL_LAUNCH_ORDER_IMPLICIT in the same way, and returns whether it is in effect. NCCL then starts the
// kernels of all communicators in launch order, so they may run on separate streams. Thread-safe.
bool enable_nccl_launch_order();

}  // namespace troupe
