// The reservation of a submitted job, which the actors and gangs of its programs can use. The job's command
// and its descendants find the reservation in their environment.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "runtime/process/process.h"

namespace troupe::detail {

struct Reservation {
  GangId gang;
  std::uint32_t places = 0;  // The number of bundles, or 0 if it is unknown.
  Resources each;
};
std::optional<Reservation> reservation();

// Places the actor in the reservation, unless it is detached, has a gang, or requests no resources.
void use_reservation(SpawnRequest& request);

// Returns the reserved bundle, from 1, for each bundle of a gang, or nothing if one does not fit. Pure.
std::vector<std::uint32_t> places_in(const Reservation& reservation, const GangRequest& request);

}  // namespace troupe::detail
