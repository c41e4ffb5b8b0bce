// Decides which queues and priorities a user may use (docs/operations/security.md). Pure.
#pragma once

#include <cstdint>
#include <string>

#include "gcs/access/users.h"
#include "gcs/queue/demand.h"

namespace troupe::gcs {

// Returns the queue for the caller's work, or fails with unauthenticated. An empty `requested` selects the
// first queue that has the caller as a member, or else the default queue. The scheduler reports an unknown
// queue.
Result<std::string> admit_to_queue(const QueueTree& tree, const Caller& caller, const std::string& requested,
                                   std::int32_t priority);

}  // namespace troupe::gcs
