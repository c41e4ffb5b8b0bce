// Keeps the concurrent steps of a job apart. Each CPU and GPU of the job is one byte of a file, which a step
// locks, so the kernel frees them however `srun` ends.
//
// Thread: any. Errors: Failure, if the file cannot be used.
#pragma once

#include "core/os/fd.h"
#include "tools/troupe/slurm/step_plan.h"

namespace troupe::tools {

struct StepReservation {
  std::uint32_t step = 0;  // The steps of a job are numbered from 0.
  StepPlan plan;
  UniqueFd locks;
};

// Waits until the running steps have left enough resources, and says so. The job's time limit bounds the
// wait.
StepReservation reserve_step(const std::string& directory, const Allocation& allocation,
                             const StepRequest& request);

}  // namespace troupe::tools
