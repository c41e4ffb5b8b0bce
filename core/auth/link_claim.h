// Pure and thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "core/auth/claim.h"

namespace troupe {

// Returns the claim of a worker's callers. Those of another user have their own, because the worker must not
// let them name the objects in its store.
inline std::string link_claim(std::uint64_t process, bool is_foreign) {
  return Claim::of_link(process).text() + (is_foreign ? "-foreign" : "");
}

}  // namespace troupe
