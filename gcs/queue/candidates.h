// Finds the running gangs that a blocked gang is entitled to preempt. Internal to gcs/queue.
#pragma once

#include <vector>

#include "gcs/queue/reservations.h"
#include "gcs/queue/scheduler_state.h"

namespace troupe::gcs::queue {

struct Candidates {
  std::vector<Gang*> willing;  // They are preemptible, or were backfilled and have exceeded their estimates.
  std::vector<Gang*> all;      // It also has those whose borrowed resources the gang's queue may revoke.
};

Candidates find_candidates(Scheduler::State& state, const Gang& blocked, const Capacity& capacity,
                           const Reservations& reservations);

}  // namespace troupe::gcs::queue
