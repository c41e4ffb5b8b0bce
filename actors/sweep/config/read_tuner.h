// Reads the key `troupe.tuner`, which only the Python package writes. Any thread. Throws InvalidArgument.
#pragma once

#include "actors/support/settings/section.h"
#include "actors/sweep/config/config.h"

namespace troupe::sweep {

void read_tuner(const settings::Section& tuner, Plan& to);  // The plan must have its parameters.

}  // namespace troupe::sweep
