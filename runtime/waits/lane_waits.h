// Describes what the actors and threads on one lane are waiting for.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "core/base/error.h"
#include "core/cluster/waits.h"

namespace troupe {

class Lane;

struct LaneWaits {
  WaitReport report;
  std::vector<pid_t> known_threads;  // The report accounts for these.
  bool has_other_threads = false;    // Further threads may matter.
  std::uint64_t started_calls = 0;   // It changes whenever an idle actor has served a call.
};

struct RequestFailure {
  std::uint64_t key = 0;
  Error error;
};

// Both require the lane's lock, and run no code of the program.
LaneWaits inspect_waits(Lane& lane);
void fail_awaited_request(Lane& lane, const RequestFailure& failure);  // The lane need not have it.

// Describes the threads that wait for batch jobs. Any thread may call it.
LaneWaits inspect_job_waits();

}  // namespace troupe
