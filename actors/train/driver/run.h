// One training, from its first step or its last checkpoint to its end.
#pragma once

#include <functional>

#include "troupe/train.h"

namespace troupe::train {

// Thread: the caller's, until it has ended. Errors: as Trainer::run().
Outcome run(const detail::Recipe& recipe, const Settings& settings, const detail::Callbacks& callbacks);

}  // namespace troupe::train
