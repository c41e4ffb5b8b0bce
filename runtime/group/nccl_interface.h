// Tells NCCL which network interface to use.
#pragma once

#include <string>

namespace troupe {

// Sets NCCL_SOCKET_IFNAME to the interface that has the host's address, unless the environment or one of
// NCCL's configuration files sets it. Only the first call has an effect. Thread-safe.
void choose_nccl_interface(const std::string& host);

}  // namespace troupe
