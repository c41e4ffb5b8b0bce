// Timers that a test may shorten through the environment. docs/design/simulation.md lists them.
#pragma once

#include <chrono>

namespace troupe {

// Returns the whole seconds in the environment variable `variable`, or `usual` if it is not set. An invalid
// value is reported on standard error and ignored. Call it while the process or its runtime starts,
// because another thread may change the environment later.
std::chrono::seconds test_timer(const char* variable, std::chrono::seconds usual) noexcept;

}  // namespace troupe
