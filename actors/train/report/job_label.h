// Names the job in the labels of training metrics. Thread: an actor's.
#pragma once

#include <cstdlib>
#include <string>

#include "troupe/context.h"

namespace troupe::train {

// Returns the job that bears the cost, which is the submitted job if there is one.
inline std::string billed_job_id() {
  const char* submitted = std::getenv("TROUPE_JOB");
  return submitted != nullptr ? submitted : to_string(context().job());
}

}  // namespace troupe::train
