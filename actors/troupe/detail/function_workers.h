// Lets a library notice that its remote functions get no resources.
#pragma once

#include "troupe/function.h"

namespace troupe::detail {

// Returns true if the calling thread has submitted functions with these resources, and has no worker for
// them. It returns false if that cannot be determined without waiting.
bool waits_for_function_workers(const FunctionOptions& options);

}  // namespace troupe::detail
