// Reads `troupe.repeats` of a sweep file.
//
// Pure; any thread.
#pragma once

#include "actors/support/settings/section.h"
#include "actors/sweep/config/config.h"

namespace troupe::sweep {

// Call it after all other keys were read, because they cannot refer to its parameters. Throws
// InvalidArgument.
void read_repeats(const settings::Section& troupe, Plan& to);

}  // namespace troupe::sweep
