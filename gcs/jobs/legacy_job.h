// A job from the table of release 0.2, which an actor kept. It is plain data, which any thread may use.
#pragma once

#include <string>

#include "gcs/jobs/records.h"

namespace troupe::gcs {

inline constexpr const char* kLegacyManagerName = "troupe.jobs";
inline std::string legacy_runner_name(JobId job) { return "troupe.job/" + to_string(job); }

struct LegacyJob {
  JobSpec spec;  // Its environment has only the variables of --env.
  BatchJob job;
  std::string output;  // The end of its output.
};

}  // namespace troupe::gcs
