// Runs one training to its end, from the first step or from the last checkpoint.
#pragma once

#include <functional>

#include "troupe/train.h"

namespace troupe::train {

// Blocks the calling thread. Errors: as Trainer::run().
Outcome run(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks);

}  // namespace troupe::train
