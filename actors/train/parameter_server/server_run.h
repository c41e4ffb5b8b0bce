// Trains with Trainer::parameter_servers(). The driver starts each step of each worker, and so enforces the
// bound on the staleness. Threads and errors: see Trainer::run().
#pragma once

#include "troupe/train.h"

namespace troupe::train {

Result run_with_parameter_servers(const detail::Recipe& recipe, const Settings& settings,
                                  const detail::Callbacks& callbacks);

}  // namespace troupe::train
