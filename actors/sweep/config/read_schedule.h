// Reads the keys of a sweep file that decide how long trials run. The functions throw as Section does.
#pragma once

#include "actors/support/settings/section.h"
#include "actors/sweep/config/config.h"

namespace troupe::sweep {

// Reads `early_terminate`.
Stopping read_bands(const settings::Section& from, int version);
// Reads `troupe.stopping`.
Stopping read_stopping(const settings::Section& troupe);
// Reads `troupe.pbt`. The plan's space and run_cap must be set.
PbtOptions read_pbt(const settings::Section& from, const Plan& plan);

}  // namespace troupe::sweep
