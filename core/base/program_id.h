// Identifies a driver where an actor is expected, as a rank of a group. It uses an actor number that none of
// the driver's actors has.
#pragma once

#include "core/base/ids.h"

namespace troupe {

constexpr ActorId program_of(ProcessId process) { return actor_of(process, 0); }
constexpr bool is_program(ActorId id) { return id.value != 0 && (id.value & kActorsPerProcess) == 0; }

}  // namespace troupe
