// The version numbers that heads, nodes and programs compare when they connect. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/error.h"

namespace troupe {

struct Release {
  std::string version;  // It is empty if the peer has stated none.
  std::uint32_t protocol = 0;
  std::uint32_t oldest_protocol = 0;  // The oldest protocol with which this release can work.

  static Release current();
};

// One side of a connection, as an error names it.
struct PeerRole {
  std::string name;                // For example, "the head".
  const char* remedy = "restart";  // How it gets a later release.
  static PeerRole program(std::string name) { return {std::move(name), "rebuild"}; }
};

// Fails with `mismatch` if one of the two is older than release 0.5, or if their protocols cannot work
// together. The error names both versions and the remedy.
Result<void> check_compatible(const PeerRole& first_role, const Release& first, const PeerRole& second_role,
                              const Release& second);

}  // namespace troupe
