// Lists the nodes on which the scheduler can place new work.
#pragma once

#include <vector>

#include "troupe/runtime.h"

namespace troupe {

// Returns the nodes that are alive and not being drained. Thread-safe. Like nodes(), it asks the head and
// throws Failure if the head is unavailable.
std::vector<NodeDescription> schedulable_nodes();

}  // namespace troupe
