// The version numbers that heads, nodes and programs compare when they connect. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "core/base/error.h"

namespace troupe {

struct Release {
  std::string version;
  std::uint32_t protocol = 0;
  std::uint32_t oldest_protocol = 0;  // The oldest protocol with which this release can work.

  static Release current();
  // These releases state no version, so their peers recognize them by their behavior.
  static Release v0_1() { return {"0.1", 1, 1}; }
  static Release v0_2() { return {"0.2", 2, 2}; }
};

// One side of a connection, as an error names it.
struct PeerRole {
  std::string name;                // For example, "the head".
  const char* remedy = "restart";  // How it gets a later release.
  static PeerRole program(std::string name) { return {std::move(name), "rebuild"}; }
};

// Fails with `mismatch` if the two cannot work together. The error names both versions and the remedy.
Result<void> check_compatible(const PeerRole& first_role, const Release& first, const PeerRole& second_role,
                              const Release& second);

}  // namespace troupe
