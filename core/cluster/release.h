// The version numbers that heads, nodes and programs compare when they connect. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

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

// Fails with `mismatch` if the two cannot work together. The error names both versions and the remedy. A role
// is a phrase such as "the head".
Result<void> check_compatible(std::string_view first_role, const Release& first, std::string_view second_role,
                              const Release& second);

}  // namespace troupe
