// How large the steps are. Pure.
#pragma once

#include "troupe/train.h"

namespace troupe::train {

double rate_at(const Settings& settings, std::uint64_t step, std::uint64_t steps);  // step: from 0

}  // namespace troupe::train
