// Fits the constants of the planner's hardware to finished runs.
//
// Any thread. Errors: InvalidArgument and NotFound for a directory that has no usable run.
#pragma once

#include <string>
#include <vector>

#include "actors/finetune/planner/estimate.h"

namespace troupe::finetune {

struct MeasuredRun {
  Workload workload;
  Strategy strategy;
  double step_seconds = 0, peak_host_memory = 0;
  bool is_cpu = false;
};

// Reads the output directory of `troupe train`. The first step does not count.
MeasuredRun read_measured_run(const std::string& directory);

// Minimizes the squared logarithmic errors. Constants that the runs do not determine keep their values. Runs
// record only host memory, so the memory is fitted only for CPUs. Pure.
Hardware calibrate(Hardware hardware, const std::vector<MeasuredRun>& runs);

}  // namespace troupe::finetune
