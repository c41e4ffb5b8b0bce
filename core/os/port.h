// Reserves TCP ports for programs that listen on them later. All functions are thread-safe.
#pragma once

#include <cstdint>

#include "core/base/error.h"
#include "core/os/fd.h"

namespace troupe {

// No other claim in this network namespace gets the port while any process keeps `lock` open. The port itself
// is not bound.
struct PortClaim {
  std::uint16_t number = 0;
  UniqueFd lock;
};

// Claims a free port below the kernel's default range for outgoing connections. Fails with `unavailable`.
Result<PortClaim> claim_free_port();

// Returns whether a program could listen on the port now.
bool is_port_free(std::uint16_t port);

}  // namespace troupe
