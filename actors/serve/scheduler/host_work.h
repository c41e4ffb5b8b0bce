// One request in the queue of a Host. Only the files of that class include it.
#pragma once

#include "actors/serve/scheduler/host.h"

namespace troupe::serve {

struct Host::Work {
  std::uint64_t ticket = 0;
  std::uint64_t priority = UINT64_MAX / 2;  // 1 is the highest.
  Values inputs;
  std::int64_t rows = 1;
  std::uint64_t kind = 0;  // As in BatchQueue.
  Clock::time_point arrived = Clock::now();
  IsUnwanted is_unwanted;
  OnOutcome on_outcome;
  Task task;  // If it is set, it runs instead of an inference.
  // These are guarded by the host's lock.
  Clock::time_point deadline;
  Clock::time_point started = Clock::time_point::max();
  bool is_deadline_stream_timeout = false;
  bool is_late = false;
  bool has_left = false;
  bool has_expired = false;  // Its stream has reached its time limit. Only its replica's thread uses it.
  // It has timed out in the model. The model is blamed when it returns, unless its node was lost.
  std::atomic<bool> is_slow{false};
  std::atomic<bool> is_answered{false};  // The timer thread may answer while the request runs.
};

}  // namespace troupe::serve
