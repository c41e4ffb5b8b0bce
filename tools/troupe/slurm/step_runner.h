// Runs the tasks that a step has on this node. It exchanges frames (step_frames.h) with `srun` through its
// standard input and output, and kills the tasks when that input ends.
//
// Thread: the process's only one. Errors: Failure. A task that cannot start is reported with status 2, as in
// Slurm.
#pragma once

#include "core/cluster/step_session.h"

namespace troupe::tools {

// Returns the exit status when all tasks have exited.
int run_step_tasks();

}  // namespace troupe::tools
