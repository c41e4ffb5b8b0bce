// The orders with which `srun` makes a runner start its tasks: the environment, the command and the SLURM_
// variables of each task. Any thread may call it. It reads this process's environment and working directory.
#pragma once

#include <string>

#include "tools/troupe/slurm/step_reservation.h"

namespace troupe::tools {

// Returns the encoded frames for the node with this index in the step's plan.
std::string step_orders(const Allocation& allocation, const StepRequest& request, const StepReservation& step,
                        std::size_t index);

}  // namespace troupe::tools
