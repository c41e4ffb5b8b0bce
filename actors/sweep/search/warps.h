// The transformations of losses among which a Gaussian process chooses.
//
// Pure; any thread.
#pragma once

#include <vector>

#include "actors/sweep/search/gaussian.h"

namespace troupe::sweep {

// Returns the losses scaled, with their bad end compressed (for a loss that explodes), and with their good
// end compressed (for a narrow optimum in a plateau). The losses are finite, not empty, and in the order of
// their trials. The number of transformations is constant.
std::vector<Warped> warps_of(const std::vector<double>& losses);

}  // namespace troupe::sweep
