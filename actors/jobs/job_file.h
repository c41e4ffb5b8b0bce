// Reads a job file for `troupe job submit FILE`:
//
//   command: python3 train.py --epochs 10   # A shell runs a string. A list is executed directly.
//   workdir: .                              # It is relative to the file's directory, which is the default.
//   env: {LR: 0.1}
//   name: train                             # The default is the file's name.
//   cpus: 2                                 # The other keys are also named after options.
//
// Thread: any. It prints warnings. Errors: NotFound, and InvalidArgument with the file and the line.
#pragma once

#include <string>

#include "actors/jobs/request.h"
#include "actors/support/settings/section.h"

namespace troupe::jobs {

bool is_job_file(const std::string& path);  // It checks only the name.
JobRequest read_job_file(const std::string& path);
// Reads the keys of a job from a mapping in the file `path`. Throws InvalidArgument.
JobRequest read_job_keys(const settings::Section& keys, const std::string& path);

}  // namespace troupe::jobs
