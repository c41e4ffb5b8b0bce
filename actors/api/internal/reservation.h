// What a submitted job has reserved is there for the actors and the gangs of the programs that its command
// starts. The command finds it in its environment, and whatever it starts does too.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "runtime/process/process.h"

namespace troupe::detail {

struct Reservation {
  GangId gang;
  std::uint32_t places = 0;  // 0: not known
  Resources each;
};
std::optional<Reservation> reservation();

// For one that outlives neither its program nor its job, and asks for something.
void use_reservation(SpawnRequest& request);

// In which of its places the bundles of a gang fit, from 1 on; empty: not in all of it. Pure.
std::vector<std::uint32_t> places_in(const Reservation& reservation, const GangRequest& request);

}  // namespace troupe::detail
