// Distributes the tasks of a step over the CPUs and GPUs of its job, as Slurm does. Pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/troupe/slurm/step_request.h"

namespace troupe::tools {

// CPUs and GPUs, as indexes into those that the job has on one node.
struct Slots {
  std::vector<std::uint32_t> cpus, gpus;
};

struct StepTask {
  std::uint32_t id = 0;
  Slots slots;
};

struct StepNode {
  std::uint32_t rank = 0;  // In the job.
  Slots slots;             // All that the step holds there.
  std::vector<StepTask> tasks;
};

using StepPlan = std::vector<StepNode>;

// Returns the slots of each node.
std::vector<Slots> all_slots(const Allocation& allocation);

// Fills in the numbers of tasks, nodes and CPUs, and adds notes about changes. Throws InvalidArgument if the
// step would not fit even if no other step were running.
void complete_step_request(const Allocation& allocation, StepRequest& request);

// Takes a completed request. Returns nothing if it has to wait for other steps.
std::optional<StepPlan> plan_step(const Allocation& allocation, const StepRequest& request,
                                  const std::vector<Slots>& free);

}  // namespace troupe::tools
