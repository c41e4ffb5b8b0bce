// A job as people write it down, for `troupe job submit FILE`:
//
//   command: python3 train.py --epochs 10   # as a shell runs it; a list: as it is
//   workdir: .                              # relative to the file's directory, which is the default
//   upload_workdir: true
//   env: {LR: 0.1}
//   name: train                             # default: the file's name
//   cpus: 2                                 # and gpus, memory, nodes, node, retries,
//   queue: research                         # priority, estimate, preemptible, grace_period
//
// Thread: one at a time. Errors: Failed, with file and line.
#pragma once

#include <string>

#include "actors/jobs/job_plan.h"

namespace troupe::tools {

struct JobFile {
  jobs::JobPlan plan;
  bool ships = false;
};

bool is_job_file(const std::string& path);  // by its name
JobFile read_job(const std::string& path);

}  // namespace troupe::tools
