// Prepares the GPUs of `troupe node`. Thread: the main thread, before the agent starts.
#pragma once

#include <string>
#include <vector>

#include "runtime/agent/gpu_topology.h"

namespace troupe::tools {

GpuTopology discover_gpus_or_fail(unsigned slots);          // Throws Failed if the driver hangs.
std::vector<unsigned> parse_xids(const std::string& list);  // Throws UsageError.
// Sets the variables of this process that the node's work inherits.
void set_gpu_variables(bool is_temporary_cluster);

}  // namespace troupe::tools
