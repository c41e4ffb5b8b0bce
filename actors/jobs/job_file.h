// Reads a job file for `troupe job submit FILE`:
//
//   command: python3 train.py --epochs 10   # A shell runs a string. A list is executed directly.
//   workdir: .                              # It is relative to the file's directory, which is the default.
//   env: {LR: 0.1}
//   name: train                             # The default is the file's name.
//   cpus: 2                                 # The other keys are also named after options.
//
// Thread: main. It prints warnings. Errors: Failed, with the file and the line.
#pragma once

#include <string>

#include "actors/support/settings/section.h"
#include "actors/jobs/request.h"

namespace troupe::tools {

bool is_job_file(const std::string& path);  // It checks only the name.
JobPlan read_job_file(const std::string& path);
// Reads the keys of a job from a mapping in the file `path`. Throws InvalidArgument.
JobPlan read_job_keys(const settings::Section& keys, const std::string& path);

}  // namespace troupe::tools
